package listener

// Borrow reserves room for one more simultaneous request on a multiplexed connection, since that
// request may open a file. It returns the function that releases the room, or nil if there is none
// and the request must wait.
//
// Borrowing never closes a connection or keeps a new one out: it uses at most a quarter of
// Limits.All, and only while that many connections are not open. Clients that have not signed in
// share half of that quarter, and no more than Limits.PerAddress.
func (k *Conn) Borrow() (release func()) {
	c := k.crowd
	c.mu.Lock()
	defer c.mu.Unlock()
	l, stranger := c.limits, k.rank.stranger()
	if l.All > 0 && (c.borrowed >= l.All/4 || c.count()+c.borrowed >= l.All) {
		return nil
	}
	anonymous := 0
	if stranger {
		if l.All > 0 && c.borrowedByStrangers >= l.All/8 || l.PerAddress > 0 && c.borrowedByStrangers >= l.PerAddress {
			return nil
		}
		anonymous = 1
	}
	c.borrowed++
	c.borrowedByStrangers += anonymous
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.borrowed--
		c.borrowedByStrangers -= anonymous
	}
}
