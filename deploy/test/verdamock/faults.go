package verdamock

import (
	"maps"
	"math"
	"time"
)

// Fault is one way for a request to go wrong.
type Fault int

// The faults. The last three apply only to the routes named.
const (
	noFault     Fault = iota
	LostReply         // the request takes effect, and the connection breaks
	LostRequest       // the connection breaks first
	ServerError       // 500 without any effect
	LateError         // the request takes effect, and a proxy answers 504
	RateLimit         // 429 with Retry-After
	EmptyList         // a list of instances, volumes, scripts or replicas is wrongly empty
	NoCapacity        // POST /instances answers 503 although the type is listed as available
	ActionFails       // PUT /instances answers 207 and does nothing
)

// Faults holds the probability of each Fault per request.
type Faults struct {
	LostReply, LostRequest, ServerError, LateError, RateLimit, EmptyList, NoCapacity, ActionFails float64
}

// SetFaults replaces the probabilities.
func (m *Mock) SetFaults(f Faults) { m.do(func() { m.faults = f }) }

// Inject queues a fault for one request to a route, such as "POST /instances" or "GET /instances/{id}".
func (m *Mock) Inject(route string, f Fault) {
	m.do(func() { m.injected[route] = append(m.injected[route], f) })
}

// Calls counts the requests received, by route.
func (m *Mock) Calls() (out map[string]int) {
	m.do(func() { out = maps.Clone(m.calls) })
	return out
}

func (m *Mock) drawFault(route string) Fault {
	if queued := m.injected[route]; len(queued) > 0 {
		m.injected[route] = queued[1:]
		return queued[0]
	}
	f := m.faults
	draw := m.random.Float64()
	for i, p := range []float64{f.LostReply, f.LostRequest, f.ServerError, f.LateError, f.RateLimit, f.EmptyList, f.NoCapacity, f.ActionFails} {
		draw -= p
		if draw < 0 {
			return LostReply + Fault(i)
		}
	}
	return noFault
}

// Verda's limits per minute, and the wait that an injected RateLimit asks for.
const (
	projectLimit       = 500
	endpointLimit      = 60
	injectedRetryAfter = 7
)

type rateWindow struct {
	start  time.Time
	routes []string
}

// throttle counts a request, and returns how many seconds its sender must wait, or 0.
func (m *Mock) throttle(route string) int {
	w := &m.window
	if m.now.Sub(w.start) >= time.Minute {
		w.start, w.routes = m.now, w.routes[:0]
	}
	same := 0
	for _, r := range w.routes {
		if r == route {
			same++
		}
	}
	if len(w.routes) >= projectLimit || same >= endpointLimit {
		return int(math.Ceil(w.start.Add(time.Minute).Sub(m.now).Seconds()))
	}
	w.routes = append(w.routes, route)
	return 0
}
