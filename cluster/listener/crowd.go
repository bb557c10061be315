package listener

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
)

// rank says who goes first when there is no room: the lowest.
type rank int8

const (
	silent  rank = iota // a stranger who has asked nothing yet, half of something, or nothing more
	resting             // somebody who has signed in, between two requests
	asking              // a stranger whose request is being answered
	staying             // somebody who has signed in and is being answered, or has a socket: stays
	ranks
)

// crowd is who is connected.
type crowd struct {
	limits Limits

	mu        sync.Mutex
	all       [ranks][]*Conn
	strangers map[netip.Addr][]*Conn // by address, in the order in which they came
	turn      uint64                 // rises with everybody who comes

	borrowed, borrowedByStrangers int // see Conn.Borrow
}

func newCrowd(l Limits) crowd { return crowd{limits: l, strangers: map[netip.Addr][]*Conn{}} }

// enter takes somebody in. out, if there is one, has to go for them; without ok
// there is no room.
func (c *crowd) enter(k *Conn) (out *Conn, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l, strangers := c.limits, len(c.all[silent])+len(c.all[asking])
	full := false
	switch {
	case l.PerAddress > 0 && !k.from.IsLoopback() && len(c.strangers[k.from]) >= l.PerAddress:
		full = true
		if i := slices.IndexFunc(c.strangers[k.from], func(o *Conn) bool { return o.rank == silent }); i >= 0 {
			out = c.strangers[k.from][i]
		}
	case l.All > 0 && strangers+len(c.all[resting])+len(c.all[staying]) >= l.All:
		full = true
		out = c.draw(silent, resting, asking)
	case l.Strangers > 0 && strangers >= l.Strangers:
		full = true
		out = c.draw(silent, asking)
	}
	if full && out == nil {
		return nil, false
	}
	if out != nil {
		c.remove(out)
	}
	c.turn++
	k.turn = c.turn
	c.add(k, silent)
	return out, true
}

// drawn is how many are looked at to find who goes: one address that has many is
// among them, however many others there are.
const drawn = 32

// draw returns one of the first of some ranks that has anybody: of the address that
// has the most, and there one who came early.
func (c *crowd) draw(of ...rank) (worst *Conn) {
	for _, r := range of {
		all := c.all[r]
		for i := range min(drawn, len(all)) {
			k := all[i]
			if len(all) > drawn {
				k = all[rand.IntN(len(all))]
			}
			if worst == nil || c.before(k, worst) {
				worst = k
			}
		}
		if worst != nil {
			break
		}
	}
	return worst
}

func (c *crowd) before(a, b *Conn) bool {
	if x, y := len(c.strangers[a.from]), len(c.strangers[b.from]); x != y {
		return x > y
	}
	return a.turn < b.turn
}

// thin takes some of those out who ask nothing: descriptors are needed elsewhere.
func (c *crowd) thin() (out []*Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for range (len(c.all[silent]) + 7) / 8 {
		k := c.draw(silent)
		c.remove(k)
		out = append(out, k)
	}
	return out
}

func (c *crowd) open() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.count()
}

func (c *crowd) count() (n int) {
	for _, all := range c.all {
		n += len(all)
	}
	return n
}

func (r rank) stranger() bool { return r == silent || r == asking }

func (c *crowd) add(k *Conn, r rank) {
	k.rank, k.at = r, len(c.all[r])
	c.all[r] = append(c.all[r], k)
	if r.stranger() && !k.counted {
		k.counted = true
		c.strangers[k.from] = append(c.strangers[k.from], k)
	}
}

// remove takes somebody out, who may be gone already.
func (c *crowd) remove(k *Conn) {
	if k.gone {
		return
	}
	k.gone = true
	c.unlist(k)
	c.forget(k)
}

// unlist takes somebody out of the list of their rank.
func (c *crowd) unlist(k *Conn) {
	all := c.all[k.rank]
	last := all[len(all)-1]
	all[k.at], last.at = last, k.at
	all[len(all)-1] = nil
	c.all[k.rank] = all[:len(all)-1]
}

// forget counts somebody no more among the strangers of their address.
func (c *crowd) forget(k *Conn) {
	if !k.counted {
		return
	}
	k.counted = false
	rest := c.strangers[k.from]
	if i := slices.Index(rest, k); i >= 0 {
		rest = slices.Delete(rest, i, i+1)
	}
	if c.strangers[k.from] = rest; len(rest) == 0 {
		delete(c.strangers, k.from)
	}
}

// move gives somebody another rank.
func (c *crowd) move(k *Conn, to func(rank) rank) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := to(k.rank)
	if k.gone || r == k.rank {
		return
	}
	c.unlist(k)
	if !r.stranger() {
		c.forget(k)
	}
	c.add(k, r)
}

// addressOf is where a connection comes from: of IPv6 a network, since one customer
// has that many addresses.
func addressOf(a net.Addr) netip.Addr {
	ap, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	ip := ap.Addr().Unmap().WithZone("")
	if ip.Is6() {
		if net, err := ip.Prefix(64); err == nil && !ip.IsLoopback() {
			return net.Masked().Addr()
		}
	}
	return ip
}
