package rig

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

var (
	settings = flag.String("settings", "", "JSON of Settings")
	seconds  = flag.Float64("seconds", 10, "real time after which no further cluster begins")
	seed     = flag.Int64("seed", 1, "seed of the first cluster")
)

// TestClusters runs clusters one at a time, each in its own synctest bubble, and prints one line of
// JSON per cluster. The seed determines start times, packet loss and the affected nodes, but not
// memberlist's own random numbers.
func TestClusters(t *testing.T) {
	var s Settings
	if err := json.Unmarshal([]byte(*settings), &s); err != nil {
		t.Fatal(err)
	}
	for startedAt := time.Now(); time.Since(startedAt).Seconds() < *seconds; *seed++ {
		var results Results
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(s, *seed)
			if c.start() {
				results = c.run()
			}
			c.stop()
		})
		if results == nil {
			fmt.Fprintln(os.Stderr, "the cluster of seed", *seed, "did not come to rest")
			continue
		}
		line, _ := json.Marshal(results)
		fmt.Println(string(line))
	}
}
