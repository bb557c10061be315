package jobs

import "github.com/ahelme/comfyume/cluster/jobs/line"

// queue is jobs in one of the orders below.
type queue = line.Line[Job]

// bySeq is the order in which jobs came.
func bySeq(j *Job) line.Key { return line.Key{Seq: j.Seq} }

// byOrder is the order of the queue.
func byOrder(j *Job) line.Key { return line.Key{Order: j.Order, Seq: j.Seq} }

// byTurn is the order in which one user's jobs have their turn: what the instructor
// wants now, what they put to the front, then by priority, then by place.
func byTurn(j *Job) line.Key {
	switch {
	case j.Urgent:
		return line.Key{Class: -2, Order: j.Order, Seq: j.Seq}
	case j.Fronted():
		return line.Key{Class: -1, Order: j.Order, Seq: j.Seq}
	}
	return line.Key{Class: int64(j.Priority), Order: j.Order, Seq: j.Seq}
}
