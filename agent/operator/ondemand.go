package operator

// OnDemand reports, on a core node, whether queued jobs rent or wake machines, and whether the end
// of class currently keeps a new job from doing so.
func (o *Operator) OnDemand() (starts, afterClass bool) { return o.capacity.OnDemand() }
