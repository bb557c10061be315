package signin

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
)

// Bounds of the guesses.
const (
	pairBurst = 10              // of one name from one address
	pairEvery = 6 * time.Second // one more after that
	nameBurst = 10              // of one name, from all addresses where its owner never signed in
	nameEvery = 3 * time.Second
	newAsks   = 2                      // of one name from a new address, whatever others have used up
	newWait   = 4 * time.Second        // for their turn; one has it at a time,
	newRest   = 300 * time.Millisecond // and after a wrong password nobody has it for so long
	madeBurst = 10                     // made-up names from one address that cost a core; others take the same time
	maxPairs  = 50_000
	maxNames  = 10_000
)

// limits bound how often the passwords of some names are looked at. Guesses from
// everywhere use up what a name has. An address that has not asked for it before is
// heard all the same: those who flood have asked already, and the owner has not.
type limits struct {
	pairs *tries // of one name from one address, or in one browser
	names *tries // of one name from elsewhere than home

	mu    sync.Mutex
	lanes map[cluster.User]*lane
}

// lane is where those wait who are heard all the same.
type lane struct {
	*turns
	users int // under the lock of limits
}

func newLimits(now func() time.Time) *limits {
	return &limits{
		pairs: newTries(pairBurst, pairEvery, maxPairs, now), names: newTries(nameBurst, nameEvery, maxNames, now),
		lanes: map[cluster.User]*lane{},
	}
}

// pay lets a guess be looked at, perhaps after a wait, or says why not. done must be
// called with what it was.
func (l *limits) pay(ctx context.Context, g *guess) (done func(result), err error) {
	asked, wait := l.pairs.pay(g.payer)
	g.asked = asked
	if wait > 0 {
		return nil, cluster.Errorf(cluster.Quota, "Too many incorrect passwords. Try again in %s.", english.Plural(int(wait.Seconds())+1, "second", ""))
	}
	if g.home {
		return func(r result) { l.settle(g, r, false) }, nil
	}
	if _, wait = l.names.pay(string(g.user)); wait == 0 {
		return func(r result) { l.settle(g, r, true) }, nil
	}
	if asked < newAsks {
		if leave := l.wait(ctx, g); leave != nil {
			return func(r result) { l.settle(g, r, false); leave(r) }, nil
		}
	}
	l.pairs.giveBack(g.payer)
	return nil, cluster.Errorf(cluster.Quota, "Too many incorrect passwords have been entered for this username from multiple networks. Try again in %s. To sign in now, use a browser you've signed in with before, a different network, or a sign-in link from your instructor.", english.Plural(int(wait.Seconds())+1, "second", ""))
}

// result is what came of a guess.
type result int

const (
	wrong result = iota
	right
	unseen // nobody had the time to look
)

// settle gives back what was paid for no guess.
func (l *limits) settle(g *guess, r result, name bool) {
	switch r {
	case wrong:
		return
	case right:
		l.pairs.forget(g.payer)
	case unseen:
		l.pairs.giveBack(g.payer)
	}
	if name {
		l.names.giveBack(string(g.user))
	}
}

// wait is for a turn in the lane of a name; nil when there was none in time.
func (l *limits) wait(ctx context.Context, g *guess) (leave func(result)) {
	l.mu.Lock()
	at := l.lanes[g.user]
	if at == nil {
		at = &lane{turns: newTurns(1)}
		l.lanes[g.user] = at
	}
	at.users++
	l.mu.Unlock()
	part := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if at.users--; at.users == 0 {
			delete(l.lanes, g.user)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := &turn{asked: g.asked, from: neighbourhood(g.remote)}
	// On an overloaded server one hash can outlast newWait, so whoever is next keeps waiting.
	timeout := time.AfterFunc(newWait, func() {
		if !at.isNext(t) {
			cancel()
		}
	})
	defer timeout.Stop()
	if at.take(ctx, t) != nil {
		part()
		return nil
	}
	g.called = true
	return func(r result) {
		if t.right = r == right; r == wrong {
			time.Sleep(newRest)
		}
		at.give(t)
		part()
	}
}

// neighbourhood is what is likely to belong to the same people as an address.
func neighbourhood(remote string) string {
	p, err := netip.ParsePrefix(remote) // of IPv6 the gateway counts networks
	if err != nil {
		a, err := netip.ParseAddr(remote)
		if err != nil {
			return remote
		}
		p = netip.PrefixFrom(a, a.BitLen())
	}
	bits := 24
	if p.Addr().Is6() {
		bits = 48
	}
	if p, err = p.Addr().Prefix(min(bits, p.Bits())); err != nil {
		return remote
	}
	return p.String()
}
