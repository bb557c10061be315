package state

import (
	"fmt"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Audit is one line of who did what. The table keeps the command's kind and what it
// names; What is made of them when it is read.
type Audit struct {
	At    int64  `cbor:"1,keyasint" json:"at"` // table milliseconds
	Actor string `cbor:"2,keyasint" json:"actor"`
	What  string `cbor:"3,keyasint,omitempty" json:"what"` // kept in lines from below level 5 only

	Kind    cluster.Kind `cbor:"4,keyasint,omitempty" json:"-"`
	Way     uint8        `cbor:"5,keyasint,omitempty" json:"-"` // which of the command's words
	Names   []string     `cbor:"6,keyasint,omitempty" json:"-"`
	Numbers []int64      `cbor:"7,keyasint,omitempty" json:"-"`
}

// maxAudit bounds the lines kept in the table.
const maxAudit = 2000

// note is what the audit keeps of a command.
type note struct {
	way     uint8 // which of the row's words
	names   []string
	numbers []int64
}

func names(all ...string) note { return note{names: all} }

// or takes the second of the words.
func (n note) or(second bool) note {
	if second {
		n.way = 1
	}
	return n
}

func (n note) with(numbers ...int64) note { n.numbers = numbers; return n }

// say makes the sentence: the names first, then the numbers, unless the words count them.
func (n note) say(words []string) string {
	if int(n.way) >= len(words) { // a newer build's
		return fmt.Sprintf("performed an action that this version does not recognise: %q %d", n.names, n.numbers)
	}
	args := make([]any, 0, len(n.names)+len(n.numbers))
	for _, name := range n.names {
		args = append(args, name)
	}
	for _, number := range n.numbers {
		args = append(args, number)
	}
	return fmt.Sprintf(words[n.way], args...)
}

// note writes the audit line of a command that people give. Ordinary work
// (submits, progress of jobs) is not audited: the job rows tell it.
func (m *Machine) note(env Envelope, cmd cluster.Command) {
	r := m.kinds[env.Kind]
	if env.Actor == "" || r.note == nil {
		return
	}
	n, a := r.note(m, cmd), Audit{At: m.now, Actor: env.Actor}
	if m.level < codes {
		a.What = n.say(wordsBefore5(r.words))
	} else {
		a.Kind, a.Way, a.Names, a.Numbers = env.Kind, n.way, n.names, n.numbers
	}
	m.audit = append(m.audit, a)
	if over := len(m.audit) - maxAudit; over > 0 {
		m.audit = append([]Audit(nil), m.audit[over:]...)
	}
}

// said fills in What.
func (a Audit) said(r registry) Audit {
	if a.Kind == jobs.KindPreempt { // the reason is a code, which no other line names
		a.Names = []string{a.Names[0], jobs.Reason(a.Names[1]).Say()}
	}
	if c := r[a.Kind]; c != nil {
		a.What = note{a.Way, a.Names, a.Numbers}.say(c.words)
	}
	return a
}

func (a Audit) digest(d *cluster.Digest, i int) {
	d.Row("audit").Int(int64(i)).Int(a.At).Text(a.Actor).Text(a.What)
	if a.Kind == 0 {
		return
	}
	d.Int(int64(a.Kind)).Int(int64(a.Way)).Int(int64(len(a.Names)))
	for _, name := range a.Names {
		d.Text(name)
	}
	for _, n := range a.Numbers {
		d.Int(n)
	}
}

// nodeName is how people call a node. The lock is held.
func (m *Machine) nodeName(id cluster.NodeID) string {
	if n, ok := m.nodes.rows[id]; ok {
		return n.Name
	}
	return string(id)
}

// Audits returns the newest n lines, newest first.
func (m *Machine) Audits(n int) []Audit {
	zone := m.TimeZone()
	m.mu.RLock()
	defer m.mu.RUnlock()
	out := make([]Audit, 0, min(n, len(m.audit)))
	for i := len(m.audit) - 1; i >= 0 && len(out) < n; i-- {
		out = append(out, m.audit[i].said(m.kinds).inZone(zone))
	}
	return out
}
