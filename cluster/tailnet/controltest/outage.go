package controltest

import (
	"net"
	"net/http"
	"sync"
)

// outage makes the control server and the API unavailable on demand. The relay keeps working.
type outage struct {
	mu          sync.Mutex
	unavailable bool
	conns       map[net.Conn]struct{} // the nodes' encrypted connections
}

// SetUnavailable starts or ends an outage. During one, nodes are disconnected and every request
// is answered with 503.
func (c *Control) SetUnavailable(unavailable bool) {
	o := &c.outage
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unavailable = unavailable
	if !unavailable {
		return
	}
	for conn := range o.conns {
		if err := conn.Close(); err != nil {
			c.log.Debug("could not close a node's connection", "err", err)
		}
	}
}

// track is an http.Server's ConnState hook.
func (o *outage) track(conn net.Conn, state http.ConnState) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.conns == nil {
		o.conns = map[net.Conn]struct{}{}
	}
	if state == http.StateNew {
		o.conns[conn] = struct{}{}
	} else if state == http.StateClosed {
		delete(o.conns, conn)
	}
}

func (o *outage) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.mu.Lock()
		unavailable := o.unavailable
		o.mu.Unlock()
		if unavailable {
			http.Error(w, "service unavailable", http.StatusServiceUnavailable)
			return
		}
		next.ServeHTTP(w, r)
	})
}
