package rig

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
)

var (
	settings = flag.String("settings", "", "JSON of Settings")
	seed     = flag.Uint64("seed", 1, "seed of the cluster")
)

// TestCluster runs one cluster in a synctest bubble and prints its events. The seed determines
// start times, packet loss and the affected nodes, but not memberlist's own random numbers.
func TestCluster(t *testing.T) {
	var s Settings
	if err := json.Unmarshal([]byte(*settings), &s); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(s, *seed)
		out := bufio.NewWriter(os.Stdout)
		for _, e := range c.run() {
			fmt.Fprintln(out, e.T.Nanoseconds(), e.Kind, e.Observer, e.Subject)
		}
		out.Flush()
		c.stop()
	})
}
