package models

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// SetNumbers gives the workers the numbers by which people call them: the first one is
// GPU 1. "" is a number that nobody has. Since level 6.
type SetNumbers struct {
	Workers []cluster.WorkerID `cbor:"1,keyasint"`
}

// Kind of SetNumbers.
func (SetNumbers) Kind() cluster.Kind { return KindSetNumbers }

// maxNumbers bounds the list.
const maxNumbers = 500

func (c *SetNumbers) plan(t *Table, _ int64) (func() any, error) {
	if len(c.Workers) > maxNumbers || slices.ContainsFunc(c.Workers, func(id cluster.WorkerID) bool { return len(id) > 200 }) {
		return nil, cluster.Errorf(cluster.Invalid, "at most %d GPUs can be numbered", maxNumbers)
	}
	return func() any { t.numbers = c.Workers; return nil }, nil
}

// Numbers are the workers as SetNumbers has them. The list must not be changed.
func (t *Table) Numbers() []cluster.WorkerID { return t.numbers }

// Numbered is which numbers workers should have: a number stays with its worker until
// left says that it will not come back; new ones get the first that are free, those of
// one machine after each other.
func Numbered(was, here []cluster.WorkerID, left func(cluster.WorkerID) bool) []cluster.WorkerID {
	out := slices.Clone(was)
	for i, id := range out {
		if id != "" && left(id) {
			out[i] = ""
		}
	}
	var fresh []cluster.WorkerID
	for _, id := range here {
		if !slices.Contains(out, id) && !slices.Contains(fresh, id) {
			fresh = append(fresh, id)
		}
	}
	for len(fresh) > 0 {
		machine, _, _ := strings.Cut(string(fresh[0]), "/")
		n := 1
		for n < len(fresh) && strings.HasPrefix(string(fresh[n]), machine+"/") {
			n++
		}
		at := 0
		for at < len(out) && slices.ContainsFunc(out[at:min(at+n, len(out))], func(id cluster.WorkerID) bool { return id != "" }) {
			at++
		}
		out = append(out, make([]cluster.WorkerID, max(0, at+n-len(out)))...)
		copy(out[at:], fresh[:n])
		fresh = fresh[n:]
	}
	for len(out) > 0 && out[len(out)-1] == "" {
		out = out[:len(out)-1]
	}
	return out[:min(len(out), maxNumbers)]
}

// Eight GPUs have at most 24 workers. Under the numbers after those a machine describes its environments
// of custom nodes, which are no GPUs: their jobs run as its workers'.
const (
	firstEnvironment = 24
	MaxEnvironments  = 8
)

// EnvironmentID is the row in which a machine describes the environment with a number.
func EnvironmentID(machine string, number int) cluster.WorkerID {
	return cluster.WorkerID(fmt.Sprint(machine, "/", firstEnvironment+number))
}

// EnvironmentOf is that number, below 0 for the row of a worker.
func EnvironmentOf(id cluster.WorkerID) int {
	n, _ := strconv.Atoi(path.Base(string(id))) // 0 without one
	return n - firstEnvironment
}
