package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
)

// Bolt follows the offsets in its memory-mapped file without bounds checks, and Tx.Check does so in
// a goroutine of its own, where a fault ends the process. This file validates those offsets first,
// with ordinary reads. The layout is that of bolt's file format 2.

const (
	pageHeaderSize   = 16 // ID, flags, element count, number of overflow pages
	elementSize      = 16
	bucketHeaderSize = 16 // root page, sequence
	pageIDSize       = 8

	branchPage   = 0x01
	leafPage     = 0x02
	metaPage     = 0x04
	freelistPage = 0x10
	bucketEntry  = 0x01 // flag of a leaf element

	metaRootOffset     = 32
	metaFreelistOffset = 48
	metaPagesOffset    = 56
	metaChecksumOffset = 72
	noFreelist         = ^uint64(0)
	longFreelist       = 0xFFFF // as the count: the real count is the first element
)

// pageChecker reads each page of a bolt file at most once.
type pageChecker struct {
	file     io.ReaderAt
	pageSize uint64
	pages    uint64
	visited  map[uint64]bool
}

// checkPages verifies that everything reachable from a transaction's meta page lies inside the file.
func checkPages(file io.ReaderAt, fileSize, pageSize, txID uint64) error {
	c := pageChecker{file: file, pageSize: pageSize, pages: fileSize / pageSize, visited: map[uint64]bool{}}
	var metas [2][]byte
	for id := range metas {
		var err error
		if metas[id], err = c.read(uint64(id)); err != nil {
			return err
		}
		if flags, _ := flagsAndCount(metas[id]); flags != metaPage {
			return fmt.Errorf("page %d is not a meta page", id)
		}
	}
	meta := metas[txID%2]
	c.pages = min(c.pages, binary.NativeEndian.Uint64(meta[metaPagesOffset:]))
	if id := binary.NativeEndian.Uint64(meta[metaFreelistOffset:]); id != noFreelist {
		if err := c.checkFreelist(id); err != nil {
			return err
		}
	}
	return c.checkTree(binary.NativeEndian.Uint64(meta[metaRootOffset:]))
}

// hasCorruptMeta reports whether one of a bolt file's two meta pages fails its checksum. Bolt silently uses
// the other, which may be one transaction older.
func hasCorruptMeta(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false // Opening the store reports it.
	}
	defer func() { _ = f.Close() }()
	for id := range 2 {
		page, sum := make([]byte, metaChecksumOffset+8), fnv.New64a()
		_, err := f.ReadAt(page, int64(id*os.Getpagesize()))
		_, _ = sum.Write(page[pageHeaderSize:metaChecksumOffset])
		// A file from a system with another page size has no label here.
		if err == nil && binary.NativeEndian.Uint64(page) == uint64(id) && sum.Sum64() != binary.NativeEndian.Uint64(page[metaChecksumOffset:]) { //nolint:gosec // 0 or 1
			return true
		}
	}
	return false
}

// read returns a page together with its overflow pages.
func (c pageChecker) read(id uint64) ([]byte, error) {
	if id >= c.pages {
		return nil, fmt.Errorf("page %d is outside the file", id)
	}
	page := make([]byte, c.pageSize)
	offset := int64(id * c.pageSize) //nolint:gosec // inside the file
	if _, err := c.file.ReadAt(page, offset); err != nil {
		return nil, err
	}
	if label := binary.NativeEndian.Uint64(page); label != id {
		return nil, fmt.Errorf("page %d is labelled as page %d", id, label)
	}
	var overflow uint64
	if id > 1 { // bolt ignores the field in meta pages
		overflow = uint64(binary.NativeEndian.Uint32(page[12:]))
	}
	if id+overflow >= c.pages {
		return nil, fmt.Errorf("page %d extends beyond the file", id)
	}
	for part := id; part <= id+overflow; part++ {
		if c.visited[part] {
			return nil, fmt.Errorf("page %d is referenced twice", part)
		}
		c.visited[part] = true
	}
	if overflow == 0 {
		return page, nil
	}
	page = make([]byte, (1+overflow)*c.pageSize)
	_, err := c.file.ReadAt(page, offset)
	return page, err
}

func flagsAndCount(page []byte) (flags uint16, count uint64) {
	return binary.NativeEndian.Uint16(page[8:]), uint64(binary.NativeEndian.Uint16(page[10:]))
}

func (c pageChecker) checkFreelist(id uint64) error {
	page, err := c.read(id)
	if err != nil {
		return err
	}
	flags, count := flagsAndCount(page)
	ids := page[pageHeaderSize:]
	if count == longFreelist {
		count, ids = binary.NativeEndian.Uint64(ids), ids[pageIDSize:]
	}
	if flags != freelistPage || count > uint64(len(ids))/pageIDSize {
		return fmt.Errorf("page %d is not a valid free list", id)
	}
	for i := range count {
		if free := binary.NativeEndian.Uint64(ids[i*pageIDSize:]); free < 2 || free >= c.pages {
			return fmt.Errorf("the free list has page %d, which is outside the file", free)
		}
	}
	return nil
}

func (c pageChecker) checkTree(id uint64) error {
	page, err := c.read(id)
	if err != nil {
		return err
	}
	children, err := childPages(page)
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	for _, child := range children {
		if err := c.checkTree(child); err != nil {
			return err
		}
	}
	return nil
}

var errOutsidePage = errors.New("an element extends beyond the page")

// childPages validates the elements of a branch or leaf page and returns the pages they refer to.
func childPages(page []byte) (children []uint64, err error) {
	size := uint64(len(page))
	if size < pageHeaderSize {
		return nil, errOutsidePage
	}
	flags, count := flagsAndCount(page)
	if flags != leafPage && (flags != branchPage || count == 0) {
		return nil, fmt.Errorf("invalid page type %#x with %d elements", flags, count)
	}
	if pageHeaderSize+count*elementSize > size {
		return nil, errOutsidePage
	}
	for i := range count {
		at := pageHeaderSize + i*elementSize
		field := func(n uint64) uint64 { return uint64(binary.NativeEndian.Uint32(page[at+4*n:])) }
		if flags == branchPage { // key offset, key size, page ID
			if at+field(0)+field(1) > size {
				return nil, errOutsidePage
			}
			children = append(children, binary.NativeEndian.Uint64(page[at+8:]))
			continue
		}
		start := at + field(1) + field(2) // flags, key offset, key size, value size
		end := start + field(3)
		if end > size {
			return nil, errOutsidePage
		}
		if field(0)&bucketEntry != 0 {
			pages, err := bucketPages(page[start:end])
			if err != nil {
				return nil, err
			}
			children = append(children, pages...)
		}
	}
	return children, nil
}

// bucketPages returns a bucket's root page. A small bucket has none: its leaf follows its header.
func bucketPages(value []byte) ([]uint64, error) {
	if len(value) < bucketHeaderSize {
		return nil, errOutsidePage
	}
	if root := binary.NativeEndian.Uint64(value); root != 0 {
		return []uint64{root}, nil
	}
	children, err := childPages(value[bucketHeaderSize:])
	if len(children) > 0 {
		return nil, errors.New("an inline bucket refers to other pages")
	}
	return nil, err
}
