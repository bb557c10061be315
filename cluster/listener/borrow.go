package listener

// ownShare is how many extra requests a signed-in connection may have even when other connections
// have borrowed all that is shared. It covers what a browser does with six HTTP/1.1 connections.
const ownShare = 8

// Borrow reserves room for one more simultaneous request on a multiplexed connection, since that
// request may open a file. It returns the function that releases the room, or nil if there is none
// and the request must wait.
//
// Borrowing never keeps a new connection out. Within ownShare it closes an idle connection if there
// is no room, as a new connection would. Beyond that it only uses what open connections leave of
// Limits.All, and at most a quarter of that limit. Clients that have not signed in share half of
// that quarter, and no more than Limits.PerAddress.
func (k *Conn) Borrow() (release func()) {
	var idle *Conn
	defer func() {
		if idle != nil {
			idle.end()
		}
	}()
	c := k.crowd
	c.mu.Lock()
	defer c.mu.Unlock()
	l, stranger := c.limits, k.rank.stranger()
	shared := stranger || k.borrowed >= ownShare
	full := l.All > 0 && c.count()+c.borrowed >= l.All
	if shared && (full || l.All > 0 && c.borrowed >= l.All/4) {
		return nil
	}
	if full {
		out := c.draw(silent, resting)
		if out == nil || out == k {
			return nil
		}
		c.remove(out)
		idle = out
	}
	anonymous := 0
	if stranger {
		if l.All > 0 && c.borrowedByStrangers >= l.All/8 || l.PerAddress > 0 && c.borrowedByStrangers >= l.PerAddress {
			return nil
		}
		anonymous = 1
	}
	k.borrowed++
	c.borrowed++
	c.borrowedByStrangers += anonymous
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		k.borrowed--
		c.borrowed--
		c.borrowedByStrangers -= anonymous
	}
}
