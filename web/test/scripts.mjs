// Unit tests for the scripts. They do not load a page.

import { Views } from "../scripts/views.js";
import { curveAxes } from "../scripts/curves.js";
import { arrange, zonesOf } from "../scripts/dots.js";
import { Messages } from "../scripts/messages.js";
import { unpackBase91 } from "../scripts/packed.js";
import { Locks } from "../scripts/locks.js";
import { Player } from "../scripts/player.js";
import { Roles } from "../scripts/roles.js";
import { axisEnd } from "../scripts/runs.js";
import { currentSpread, findSpreads } from "../scripts/spreads.js";
import { gain } from "../scripts/trials.js";
import { duration, quantity, ticks } from "../scripts/units.js";
import { check } from "./checks.mjs";

const SUSPECT = 1, DEAD = 2, ALIVE = 0, FORGOTTEN = 4, STOPS = 5, STARTS = 6, KNOWS_ALL = 7, RENAMED = 10, SPREADS = 11, HAS = 13;

/** Builds a 1,000-second replay of two nodes. Each change is `[time, observer, subject, kind]`. */
function replay(changes) {
  const bytes = [];
  let last = 0;
  const push = (number) => {
    for (; number > 127; number = Math.floor(number / 128)) bytes.push((number % 128) | 128);
    bytes.push(number);
  };
  for (const [seconds, observer, subject, kind] of changes) {
    [seconds * 1e6 - last, observer, (subject << 4) | kind].forEach(push);
    last = seconds * 1e6;
  }
  return { names: ["a", "b"], duration_ns: 1e12, messages: [], changes: btoa(String.fromCharCode(...bytes)) };
}

/** Returns the server roles of a replay, without any elements. */
function roles(replay) {
  const roles = Object.assign(Object.create(Roles.prototype), { root: {}, canvas: { style: {} } });
  roles.show(replay, 1000);
  return roles;
}

/** Returns the locks of a replay, without any elements. */
function locks(replay) {
  const locks = Object.assign(Object.create(Locks.prototype), { root: {}, omitted: {}, canvas: { style: {} } });
  locks.show(replay, 1000);
  return locks;
}

const START = [[0, 0, 0, STARTS], [0, 1, 1, STARTS], [0, 0, 0, KNOWS_ALL], [0, 1, 1, KNOWS_ALL]];

export default async function scripts() {
  const views = new Views(replay([...START, [10, 0, 1, SUSPECT], [11, 0, 1, ALIVE], [20, 0, 1, ALIVE], [30, 1, 1, RENAMED]]));
  const since = (seconds) => {
    views.goto(seconds);
    return views.since(0, 1);
  };
  check("confirming a state does not reset its age", since(25) === 11, since(25));
  check("a renamed node is unknown from the time of the rename", since(35) === 30, since(35));

  const namesakes = new Views(replay([...START, [10, 0, 0, STOPS], [20, 1, 0, RENAMED], [20, 0, 0, STARTS]]));
  namesakes.goto(25);
  check("a node that starts under another node's name inherits its state", namesakes.held[2] === ALIVE, namesakes.held);

  const apart = new Views(replay([...START, [10, 0, 1, FORGOTTEN]]));
  apart.goto(20);
  const state = Player.prototype.summary.call({ views: apart, now: 20, replay: {}, roles: roles({}), locks: locks({}) });
  check("the summary counts removed members", state === "1 unknown of 2 member list entries", state);

  const long = { ...replay(START), ends_ns: 90_431_320_041 };
  const last = Player.prototype.summary.call({ views: new Views(long), now: 90.43, replay: long });
  check("the last slider position reports a truncated replay", last === "replay truncated (size limit reached)", last);

  const player = Object.assign(Object.create(Player.prototype), {
    views, replay: {}, clock: {}, state: {}, told: {}, matrix: {}, roles: roles({}), locks: locks({}), story: { goto() {} }, timeline: { set() {} }, draw() {},
  });
  player.goto(5);
  player.tell(0, 1);
  player.goto(10.5);
  check("the cell description follows the playback time", player.told.textContent === "a sees b as suspect (since 10s).", player.told.textContent);

  const servers = [{ slot: 0, roles: [[0, 1]], terms: [[0, 2]] }, { slot: 1, roles: [[0, 0], [9e9, 1]], terms: [[0, 2], [9e9, 3]] }];
  const deposed = roles({ names: ["a", "b"], raft: { role_names: ["follower", "leader"], servers, writes_down: [[0, 0], [4e9, 2], [9e9, 0]] } });
  const leaders = [1, 5, 9].map((seconds) => deposed.summary(seconds).join(", ")).join("; ");
  check("the summary names the leader with the highest term", leaders === "leader a; leader a, write outage; leader b", leaders);

  const shared = locks({ locks: { contenders: [], overlaps: [[0, 0], [4e9, 1], [8e9, 0]] } });
  const holders = [1, 5, 9].map((seconds) => shared.summary(seconds).join()).join(";");
  check("the summary reports two holders only during the overlap", holders === ";two lock holders;" && shared.overlapTime() === 6, holders);

  const decoded = ["", "m$", "#~*", "#~#~c", "#~".repeat(8)].map(unpackBase91);
  check("base91 decodes without extra bytes", decoded.map(({ length }) => length).join() === "0,1,2,4,13" && decoded.every((bytes) => bytes.every((byte) => byte === 255)));

  const silence = { name: "silence", at_ns: 5e9, notifications: null };
  const restart = replay([...START, [5, 0, 0, SPREADS], [5, 0, 0, HAS], [6, 1, 0, HAS], [10, 1, 1, STOPS], [11, 1, 1, STARTS]]);
  const spread = new Views({ ...restart, messages: [silence] });
  const told = [5, 7, 10, 12].map((seconds) => {
    spread.goto(seconds);
    return Messages.prototype.tell.call({ views: spread }, 0).split(": ")[1];
  });
  check("“all” means that every running node has the message", told.join("; ") === "received by 1 of 2 nodes, missing on b; received by all 2 nodes; received by 1 node; received by 1 node", told.join("; "));

  // Node a updates twice, and node b receives the first update only after the second was sent.
  const act = (action, seconds) => ({ action, at_ns: seconds * 1e9, places: [0] });
  const updates = replay([...START, [5, 0, 0, ALIVE], [6, 0, 0, ALIVE], [7, 1, 0, ALIVE], [9, 1, 0, ALIVE]]);
  const twice = findSpreads(new Views({ ...updates, incarnations: btoa("\0\0\0\0\x02\x03\x02\x03") }), [act("update", 5), act("update", 6)]);
  const arrivals = twice.map(({ times }) => times.join()).join("; ");
  check("an older update does not count as the newer one", arrivals === "5,7; 6,9", arrivals);

  const crash = [[10, 0, 0, STOPS], [11, 1, 0, SUSPECT], [15, 1, 0, DEAD], [20, 0, 0, STARTS]];
  const detection = (changes, seconds) => {
    const crashed = new Views(replay([...START, ...changes]));
    crashed.goto(seconds);
    return JSON.stringify(currentSpread(findSpreads(crashed, [act("crash", 10)]), seconds)?.progress());
  };
  const detected = [12, 16, 21].map((seconds) => detection(crash, seconds)).join(" ");
  check("a crash is detected when the node is dead, until it restarts", detected === '{"reached":[],"waiting":[1]} {"reached":[1],"waiting":[]} ', detected);
  check("a node that already sees another as dead does not wait for its crash", detection([[8, 1, 0, DEAD], crash[0]], 12) === '{"reached":[],"waiting":[]}');

  const zones = zonesOf({ groups: [["server", 1], ["web", 2], ["db", 1], ["spare", 1]], zones: ["a", "b", "a", null] });
  check("groups in one zone share a box", zones.join("; ") === "zone a,0,3; zone b,1,2; spare,4", zones.join("; "));
  const { points: dots, radius } = arrange(zonesOf({ groups: [["a", 3], ["b", 150], ["c", 40], ["d", 7]] }), 360, 224);
  const fits = ({ x, y }, nth) => x > radius && x < 360 - radius && y > radius && y < 224 - radius && dots.slice(0, nth).every((other) => Math.hypot(x - other.x, y - other.y) > 2 * radius);
  check("200 dots fit a phone without overlapping", dots.length === 200 && dots.every(fits) && radius > 2, radius.toFixed(1));

  const curve = views.curve(10).map(({ worst }) => worst[SUSPECT]);
  check("the curve shows a suspicion between two samples", curve.join("") === "01000000000", curve);

  const ends = [[], [0], [10]].map((values) => axisEnd(values, "ns"));
  check("the axis has a range even without values", ends.join() === "1,1,10.2", ends);
  const axis = ticks(6 * 3600, 2.4).map(duration).join(", ");
  check("long times have hours", duration(7236) === "2h1m" && axis === "0s, 3h, 6h", axis);
  const cramped = [-0.5, 0].map((room) => ticks(10, room).join()).join("; ");
  check("an axis without room has one interval", cramped === "0,10; 0,10", cramped);
  const points = [[0, 0], [2e8, 0.5], [5e8, 0.999], [4e10, 1]].map(([time_ns, reached]) => ({ time_ns, reached }));
  const [rise, tail] = curveAxes([{ points }], 400), inside = (share) => share > 0 && share < 1;
  check("only the tail panel extends to the last node", inside(rise.x.share(0.5)) && rise.x.share(40) > 1 && inside(tail.x.share(40)) && inside(tail.y.share(0.001)));
  const values = [[9.44e9, "ns"], [233.4e6, "ns"], [221e9, "ns"], [2924, "B/s"], [10_000, "count"], [0.01, "share"]];
  const formatted = values.map(([value, unit]) => quantity(value, unit)).join("; ");
  check("numbers are formatted as in reports", formatted === "9.4s; 233ms; 3m41s; 2.9 kB/s; 10,000; 1%", formatted);

  // By chance, one trial in 24 improves 15 of 20 runs, and one in 388 improves 17.
  const runs = (better) => ({ runs: Array.from({ length: 20 }, (_, seed) => [seed, seed < better ? 1 : 3]) });
  const before = { runs: runs(0).runs.map(([seed]) => [seed, 2]) };
  const gains = [[15, 1], [15, 18], [17, 18]].map(([better, trials]) => gain(before, runs(better), trials));
  check("more trials require a larger improvement", gains.join() === "10,0,14", gains);
}
