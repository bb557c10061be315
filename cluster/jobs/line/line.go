// Package line keeps rows in the order of a key, cut into blocks so that adding or removing
// one of 100,000 moves no more than a block. It promises one order on every machine. It
// refuses to know what the rows are.
//
//	line.go  all of it
package line

import (
	"cmp"
	"slices"
)

// maxBlock is how many rows stand in one block of a line.
const maxBlock = 256

// Line is rows in the order of their keys. A row's key may not change while it stands there.
type Line[T any] struct {
	key    func(*T) Key
	blocks [][]entry[T] // none is empty
	size   int
}

// entry has the key beside the row: a search reads no rows.
type entry[T any] struct {
	Key
	row *T
}

// Key is a row's place in a line: by class, then by order, then by number. No two rows of a
// line have the same.
type Key struct {
	Class int64
	Order int64
	Seq   uint64
}

// By makes a line in the order of a key.
func By[T any](key func(*T) Key) Line[T] { return Line[T]{key: key} }

func (k Key) compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Class, o.Class), cmp.Compare(k.Order, o.Order), cmp.Compare(k.Seq, o.Seq))
}

// find returns where a key stands or would stand.
func (l *Line[T]) find(k Key) (block, at int, found bool) {
	block, found = slices.BinarySearchFunc(l.blocks, k, func(b []entry[T], k Key) int { return b[0].compare(k) })
	if found || block == 0 {
		return block, 0, found
	}
	block-- // the last one that does not begin after k
	at, found = slices.BinarySearchFunc(l.blocks[block], k, func(e entry[T], k Key) int { return e.compare(k) })
	return block, at, found
}

// Add puts a row into the line.
func (l *Line[T]) Add(row *T) {
	e := entry[T]{l.key(row), row}
	l.size++
	last := len(l.blocks) - 1
	if last < 0 || len(l.blocks[last]) == maxBlock && l.blocks[last][maxBlock-1].compare(e.Key) < 0 {
		// One more at the end is the usual case: it leaves full blocks behind.
		l.blocks = append(l.blocks, []entry[T]{e})
		return
	}
	block, at, _ := l.find(e.Key)
	if b := l.blocks[block]; len(b) == maxBlock {
		half := slices.Clone(b[maxBlock/2:])
		l.blocks[block] = slices.Delete(b, maxBlock/2, maxBlock)
		l.blocks = slices.Insert(l.blocks, block+1, half)
		if at > maxBlock/2 {
			block, at = block+1, at-maxBlock/2
		}
	}
	l.blocks[block] = slices.Insert(l.blocks[block], at, e)
}

// Remove takes a row out if it stands in the line.
func (l *Line[T]) Remove(row *T) {
	block, at, found := l.find(l.key(row))
	if !found {
		return
	}
	l.size--
	if len(l.blocks[block]) == 1 {
		l.blocks = slices.Delete(l.blocks, block, block+1)
		return
	}
	l.blocks[block] = slices.Delete(l.blocks[block], at, at+1)
}

// Len is how many rows there are.
func (l *Line[T]) Len() int { return l.size }

// First is the row at the head, nil if there is none.
func (l *Line[T]) First() *T { return l.Walk()() }

// Each calls f for every row in order, until f returns false.
func (l *Line[T]) Each(f func(*T) bool) {
	for _, b := range l.blocks {
		for i := range b {
			if !f(b[i].row) {
				return
			}
		}
	}
}

// Walk returns a function that gives one row after the other and nil at the end.
func (l *Line[T]) Walk() func() *T {
	block, at := 0, 0
	return func() *T {
		if block == len(l.blocks) {
			return nil
		}
		row := l.blocks[block][at].row
		if at++; at == len(l.blocks[block]) {
			block, at = block+1, 0
		}
		return row
	}
}
