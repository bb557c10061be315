package listener

// ownShare is how many extra requests a signed-in connection may have even when other connections
// have borrowed all that is shared. It covers what a browser does with six HTTP/1.1 connections.
const ownShare = 8

// Borrow reserves room for one more simultaneous request on a multiplexed connection, since that
// request may open a file. It returns the function that releases the room, or nil if there is none
// and the request must wait.
//
// Borrowing never closes a connection or keeps a new one out: it only uses what open connections
// leave of Limits.All, and beyond ownShare at most a quarter of that limit. Clients that have not
// signed in share half of that quarter, and no more than Limits.PerAddress.
func (k *Conn) Borrow() (release func()) {
	c := k.crowd
	c.mu.Lock()
	defer c.mu.Unlock()
	l, stranger := c.limits, k.rank.stranger()
	shared := stranger || k.borrowed >= ownShare
	if l.All > 0 && (shared && c.borrowed >= l.All/4 || c.count()+c.borrowed >= l.All) {
		return nil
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
