package consensus

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ahelme/comfyume/cluster/folder"
)

// This file reads and writes the legacy log format: write-ahead log (WAL) segments in a folder,
// and the term and vote in a JSON file. Releases up to data format 3 use it.

const (
	earlierVotes   = "votes.json"
	earlierEntries = "entries"
)

// hasLegacyLog reports whether a log folder holds any part of a legacy log.
func hasLegacyLog(dir string) bool {
	return exists(filepath.Join(dir, earlierVotes)) || exists(filepath.Join(dir, earlierEntries))
}

// readLegacyLog reads a whole legacy log. Either of its two parts may be missing.
func readLegacyLog(dir string) (c contents, err error) {
	raw, err := os.ReadFile(filepath.Join(dir, earlierVotes))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, err
	}
	if err == nil {
		if err := json.Unmarshal(raw, &c.votes); err != nil {
			return c, damaged(dir, &DamagedError{File: filepath.Join(dir, earlierVotes), Why: err})
		}
	}
	c.entries, err = readEarlier(filepath.Join(dir, earlierEntries))
	if _, corrupt := errors.AsType[*DamagedError](err); corrupt {
		return c, damaged(dir, err)
	}
	return c, err
}

// writeSegment writes entries into an existing folder as one segment, with one flush per entry.
func writeSegment(dir string, entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	le, be := binary.LittleEndian, binary.BigEndian
	var out []byte
	for i, l := range entries {
		var appended int64
		if !l.AppendedAt.IsZero() {
			appended = l.AppendedAt.UnixNano()
		}
		r := be.AppendUint64(make([]byte, earlierHead), l.Term)
		r = be.AppendUint64(append(r, byte(l.Type)), uint64(appended)) //nolint:gosec // read back as signed
		r = be.AppendUint32(r, uint32(len(l.Extensions)))              //nolint:gosec // a few bytes
		r = append(append(r, l.Extensions...), l.Data...)
		le.PutUint32(r, uint32(len(r)-earlierHead)) //nolint:gosec // entries are far smaller than 4 GiB
		le.PutUint64(r[8:], l.Index)
		le.PutUint64(r[16:], uint64(i)+1)
		le.PutUint32(r[4:], crc32.Update(crc32.Checksum(r[:4], castagnoli), castagnoli, r[8:]))
		out = append(append(out, r...), make([]byte, -len(r)&7)...)
	}
	return folder.Write(filepath.Join(dir, fmt.Sprintf("%016x-%016x-fresh.wal", 1, entries[0].Index)), out)
}

// segment is a file of a legacy log.
type segment struct {
	path  string
	first uint64 // index of its first entry
}

// segments lists a folder's segments in the order in which they were written. Other files are ignored.
func segments(dir string) (out []segment, err error) {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, f := range files {
		var sequence, first uint64
		base, isWAL := strings.CutSuffix(f.Name(), ".wal")
		base = strings.TrimSuffix(base, "-fresh")
		if _, err := fmt.Sscanf(base, "%16x-%16x", &sequence, &first); err == nil && isWAL && base == fmt.Sprintf("%016x-%016x", sequence, first) {
			out = append(out, segment{filepath.Join(dir, f.Name()), first})
		}
	}
	return out, nil
}

// earlierHead is that of an earlier record: u32 length of the data, u32 CRC-32C of
// everything else, u64 entry, u64 flush, u32 how many records of it came before,
// u32 how many follow. Data, and zeros up to a multiple of 8, come behind it.
const earlierHead = 32

// readEarlier reads the entries of files called SEQUENCE-FIRST.wal. One that begins
// at or before the end of those before it cuts them there; -fresh.wal begins anew.
func readEarlier(dir string) (out []*raft.Log, err error) {
	all, err := segments(dir)
	if err != nil {
		return nil, err
	}
	for _, s := range all {
		name, first := s.path, s.first
		b, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		read, rest := readFlushes(b, first)
		for at := 0; at+earlierHead <= len(rest); at += 8 { // what an interrupted flush left begins where it would have gone
			if i, before, _, _, ok := earlierRecord(rest[at:]); ok && i-before > first+uint64(len(read)) {
				return nil, &DamagedError{File: name, Entry: first + uint64(len(read)), Why: errUnsealed}
			}
		}
		switch {
		case len(read) == 0:
			continue // its first flush was interrupted
		case strings.HasSuffix(name, "-fresh.wal") || len(out) == 0:
			out = nil
		case first > out[len(out)-1].Index+1:
			return nil, &DamagedError{File: name, Entry: out[len(out)-1].Index + 1, Why: errUnsealed}
		default:
			out = out[:max(0, int(first)-int(out[0].Index))] //nolint:gosec // entries are counted from 1
		}
		out = append(out, read...)
	}
	return out, nil
}

// readFlushes reads whole flushes, each later than the one before, and returns what
// stands behind them.
func readFlushes(b []byte, next uint64) (out []*raft.Log, rest []byte) {
	done, last := 0, uint64(0)
	for at := 0; ; {
		i, before, after, l, ok := earlierRecord(b[at:])
		flush := uint64(0)
		if ok {
			flush = binary.LittleEndian.Uint64(b[at+16:])
		}
		if !ok || i != next || before == 0 && flush <= last || before > 0 && flush != last {
			return out[:done], b[at:]
		}
		out, next, last = append(out, l), next+1, flush
		at = min(len(b), (at+earlierHead+int(binary.LittleEndian.Uint32(b[at:]))+7)&^7)
		if after == 0 {
			done = len(out)
		}
	}
}

// earlierRecord reads the record at the beginning of b. Its data was: u64 term, u8
// type, i64 time, u32 length of the extensions (big-endian), those, the rest.
func earlierRecord(b []byte) (index, before, after uint64, l *raft.Log, ok bool) {
	le, be := binary.LittleEndian, binary.BigEndian
	if len(b) < earlierHead || int64(le.Uint32(b)) > int64(len(b)-earlierHead) || le.Uint64(b[8:]) == 0 {
		return 0, 0, 0, nil, false
	}
	data := b[earlierHead : earlierHead+int(le.Uint32(b))]
	sum := crc32.Update(crc32.Checksum(b[:4], castagnoli), castagnoli, b[8:earlierHead+len(data)])
	if sum != le.Uint32(b[4:]) || len(data) < 21 || int64(be.Uint32(data[17:])) > int64(len(data)-21) {
		return 0, 0, 0, nil, false
	}
	l = &raft.Log{Index: le.Uint64(b[8:]), Term: be.Uint64(data), Type: raft.LogType(data[8])}
	if at := int64(be.Uint64(data[9:])); at != 0 { //nolint:gosec // as it was written
		l.AppendedAt = time.Unix(0, at)
	}
	more := data[21:]
	if n := int(be.Uint32(data[17:])); n > 0 {
		l.Extensions, more = more[:n:n], more[n:]
	}
	l.Data = more
	return l.Index, uint64(le.Uint32(b[24:])), uint64(le.Uint32(b[28:])), l, true
}
