package peer

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// Who is the node, or the person, behind a connection: what the network vouches
// for, and what this node's own copy of the table says of it. Nothing in it is the
// node's own word.
type Who struct {
	Node  cluster.NodeID
	Name  string // unique in the workshop; its workers are called NAME/N
	Core  bool   // it may hold the table
	GPU   bool   // it may use the verbs of workers
	Login string // of a person, "" for a machine
	// Member says that the table lists it among the nodes that hold it. Where there
	// is no table yet there is nothing to lose, and every core node is one.
	Member bool
}

// Subject is what a node speaks of.
type Subject int

// The subjects, and who is believed. A machine that only runs jobs runs
// participants' code: it may say what it likes of itself, and that is shown as its
// words. One with the tag of a core node that the table does not list, or that has
// left, may join; until then nobody follows it.
//
//	                          in the table   core, not in it   runs jobs only
//	OfItself                      yes             yes         bounded, quoted
//	OfOthers (their roles,
//	  who lives, people)          yes             yes               no
//	OfTheTable (its generation,
//	  who leads)                  yes             no                no
const (
	OfItself Subject = iota
	OfOthers
	OfTheTable
)

// Believed is the one place that decides who is believed about what.
func (w Who) Believed(s Subject) bool {
	switch s {
	case OfItself:
		return w.Core || w.GPU
	case OfOthers:
		return w.Core
	case OfTheTable:
		return w.Core && w.Member
	}
	return false
}

// MaxWorkers is how many workers one machine may have: they are called NAME/0 to
// NAME/31.
const MaxWorkers = 32

// Holds reports whether a worker is one of this node's.
func (w Who) Holds(id cluster.WorkerID) bool {
	if w.Name == "" || len(id) <= len(w.Name)+1 || string(id[:len(w.Name)]) != w.Name || id[len(w.Name)] != '/' {
		return false
	}
	number := string(id[len(w.Name)+1:])
	n, err := strconv.Atoi(number)
	return err == nil && n >= 0 && n < MaxWorkers && strconv.Itoa(n) == number // one name for each
}

// maxSaid bounds a text that a machine says, in bytes.
const maxSaid = 300

// Says is what a node gives as a text for people: as it stands from one that is
// believed about others, else cut, on one line, and marked as its own words.
func (w Who) Says(text string) string {
	if w.Believed(OfOthers) || text == "" {
		return text
	}
	return fmt.Sprintf("%s says: %s", cluster.Plain(w.Name, 64), cluster.Plain(text, maxSaid))
}

// refusal reads why a node does not do what it was asked for. One that only runs
// jobs may refuse, and no more: it sends nobody to another node, and it does not say
// that this one is not who it is.
func (w Who) refusal(status int, leader cluster.NodeID, raw []byte, v Verb) *Refused {
	why := &cluster.Error{}
	if err := cluster.Unmarshal(raw, why); err != nil || !why.Code.Known() {
		return &Refused{Why: cluster.Errorf(cluster.Unavailable, "%s returned HTTP %d for the %s request", cmp.Or(w.Name, string(w.Node)), status, v)}
	}
	if w.Believed(OfTheTable) {
		return &Refused{Why: why, Leader: leader}
	}
	if w.Believed(OfOthers) {
		return &Refused{Why: why}
	}
	if !slices.Contains([]cluster.Code{cluster.Invalid, cluster.Forbidden, cluster.NotFound, cluster.Conflict, cluster.Unavailable}, why.Code) {
		why.Code = cluster.Unavailable
	}
	why.Message, why.Missing = w.Says(why.Message), ""
	return &Refused{Why: why}
}

// Bounds of what a machine that only runs jobs answers: the end of a ComfyUI's log
// is the longest.
const (
	maxReply    = 8 << 20 // bytes
	replyWithin = 30 * time.Second
)

// read reads an answer of the node.
func (w Who) read(answer []byte, out any) error {
	if w.Believed(OfOthers) {
		return cluster.Unmarshal(answer, out)
	}
	if cluster.UnmarshalForeign(answer, out) != nil {
		return cluster.Errorf(cluster.Unavailable, "%s sent an invalid response", cmp.Or(w.Name, string(w.Node)))
	}
	return nil
}
