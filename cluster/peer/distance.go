package peer

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

const (
	// silentAfter is how long a node may leave pings unanswered before it counts as unreachable.
	silentAfter = 3 * time.Second
	// nearWithin is how much longer than the shortest round trip another may be and still count as near.
	nearWithin = 50 * time.Millisecond
	// unreachable is the round trip to a node that is silent or has never answered.
	unreachable = time.Duration(math.MaxInt64)
)

// distance measures the round trip of a link, with a sync as its ping.
type distance struct {
	ping     uint64 // the number of the unanswered sync; 0 if there is none
	sent     time.Time
	answered time.Time
	recent   []time.Duration
}

func (d *distance) noteAnswer(sync uint64) {
	const samples = 10
	d.answered = time.Now()
	if sync != 0 && sync == d.ping {
		d.ping = 0
		d.recent = append(d.recent[max(0, len(d.recent)-samples+1):], d.answered.Sub(d.sent))
	}
}

// roundTrip is the shortest recent one, so that a busy node does not look distant.
func (k *link) roundTrip() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.distance.recent) == 0 || time.Since(k.distance.answered) > silentAfter {
		return unreachable
	}
	return slices.Min(k.distance.recent)
}

// ping starts a measurement unless one is under way. The caller holds k.mu.
func (k *link) ping() {
	if k.distance.ping == 0 || time.Since(k.distance.sent) > writeWithin {
		k.syncs++
		k.distance.ping, k.distance.sent = k.syncs, time.Now()
		k.queue = append(k.queue, parcel{Sync: k.syncs})
	}
}

// Nearest sorts nodes by their measured round trip, with silent ones last. Those that are about
// as near as the nearest keep their order.
func (l *Links) Nearest(nodes []cluster.NodeID) []cluster.NodeID {
	l.mu.Lock()
	defer l.mu.Unlock()
	trips, shortest := map[cluster.NodeID]time.Duration{}, unreachable
	for _, node := range nodes {
		trips[node] = unreachable
		if k := l.links[node]; k != nil {
			trips[node] = k.roundTrip()
		}
		shortest = min(shortest, trips[node])
	}
	slices.SortStableFunc(nodes, func(a, b cluster.NodeID) int {
		return cmp.Compare(max(trips[a]-shortest, nearWithin), max(trips[b]-shortest, nearWithin))
	})
	return nodes
}

// awaitedGateways returns the links to the gateways that are about as near as the nearest, which
// may be this node's own. With distant, it adds all others that answer. The caller holds l.mu.
func (l *Links) awaitedGateways(distant bool) (awaited []*link) {
	trips, shortest := map[*link]time.Duration{}, unreachable
	if l.cfg.Gateway {
		shortest = 0
	}
	for _, k := range l.links {
		if k.gateway {
			trips[k] = k.roundTrip()
			shortest = min(shortest, trips[k])
		}
	}
	for k, trip := range trips {
		if trip-shortest <= nearWithin || distant && trip != unreachable {
			awaited = append(awaited, k)
		}
	}
	return awaited
}
