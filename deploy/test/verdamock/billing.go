package verdamock

import (
	"slices"
	"time"
)

const (
	prepaidPeriod   = 10 * time.Minute
	pricePerGBMonth = 0.20
	hoursPerMonth   = 730
)

// Bill is an amount in the account's currency, by what it was spent on.
type Bill struct {
	Instances float64 // created through the API, or adopted
	OSVolumes float64 // and any other unshared volume of those instances
	Shared    float64
	Foreign   float64 // other instances and their volumes
	Replicas  float64
}

// Total is the sum of all parts.
func (b Bill) Total() float64 { return b.Instances + b.OSVolumes + b.Shared + b.Foreign + b.Replicas }

func (b *Bill) add(rate Bill, hours float64) {
	b.Instances += rate.Instances * hours
	b.OSVolumes += rate.OSVolumes * hours
	b.Shared += rate.Shared * hours
	b.Foreign += rate.Foreign * hours
	b.Replicas += rate.Replicas * hours
}

// Bill returns the usage so far, which equals the account's payments less refunds.
func (m *Mock) Bill() (b Bill) {
	m.do(func() { b = m.bill })
	return b
}

// Rate returns the account's current hourly cost.
func (m *Mock) Rate() (b Bill) {
	m.do(func() { b = m.rate() })
	return b
}

// SetBalance sets the prepaid balance. At zero, instances end and volumes go to the trash.
func (m *Mock) SetBalance(amount float64) {
	m.do(func() {
		m.funds = m.bill.Total() + amount
		m.settle()
	})
}

func (m *Mock) rate() (b Bill) {
	for _, in := range m.active {
		switch {
		case !in.billed():
		case in.Foreign:
			b.Foreign += in.Price
		default:
			b.Instances += in.Price
		}
	}
	for _, v := range m.volumes {
		switch {
		case v.inTrash():
		case v.shared():
			b.Shared += v.hourly()
		case v.foreign:
			b.Foreign += v.hourly()
		default:
			b.OSVolumes += v.hourly()
		}
	}
	for _, d := range m.deployments {
		if d.container == nil {
			b.Replicas += d.price * float64(len(d.listed()))
		}
	}
	return b
}

// billIntervals charges for each ten minutes that a replica begins, without a refund. Verda's "10-minute
// intervals" could also mean prorated usage, which is how AddDeployment's replicas are billed.
func (m *Mock) billIntervals(d *deployment) {
	for _, r := range d.listed() {
		if d.container != nil && !r.paidUntil.After(m.now) {
			r.paidUntil = m.now.Add(prepaidPeriod)
			m.bill.Replicas += d.price * prepaidPeriod.Hours()
		}
	}
}

// balance excludes the unused part of each instance's prepaid period, which is refunded on deletion.
func (m *Mock) balance() float64 {
	left := m.funds - m.bill.Total()
	for _, in := range m.active {
		if in.billed() {
			left -= in.Price * (prepaidPeriod - m.now.Sub(in.Created)%prepaidPeriod).Hours()
		}
	}
	return max(left, 0)
}

func (m *Mock) runOutOfFunds() {
	for _, in := range m.active {
		if in.Ended.IsZero() {
			m.end(in, "discontinued")
		}
	}
	for _, v := range slices.Clone(m.volumes) {
		if !v.inTrash() {
			m.discard(v, false)
		}
	}
}
