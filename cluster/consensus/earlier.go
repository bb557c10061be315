package consensus

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// What follows reads the store of builds from before December 2026, and goes
// when nobody upgrades from one any more.

const (
	earlierVotes   = "votes.json"
	earlierEntries = "entries"
	newStore       = "new-store"
)

// moveEarlier writes a folder's earlier store anew in today's form. It may be cut
// off anywhere: the next time it begins again, or only cleans up.
func moveEarlier(dir string, log hclog.Logger) error {
	at := func(name string) string { return filepath.Join(dir, name) }
	if exists(at(earlierVotes)) && !exists(at(storeFile)) {
		log.Warn("converting the replicated log from an older format", "folder", dir)
		if err := rewrite(dir, at(newStore), log); err != nil {
			return fmt.Errorf("could not convert the replicated log from an older format: %w", err)
		}
		if err := os.Rename(filepath.Join(at(newStore), storeFile), at(storeFile)); err != nil {
			return err
		}
		if err := syncFolder(dir); err != nil {
			return err
		}
	}
	return errors.Join(os.RemoveAll(at(newStore)), os.RemoveAll(at(earlierEntries)), os.RemoveAll(at(earlierVotes)))
}

// rewrite puts what dir holds into a store of its own in to.
func rewrite(dir, to string, log hclog.Logger) error {
	raw, err := os.ReadFile(filepath.Join(dir, earlierVotes))
	if err != nil {
		return err
	}
	votes := map[string][]byte{}
	if err := json.Unmarshal(raw, &votes); err != nil {
		return damaged(dir, fmt.Errorf("%s: %w", earlierVotes, err))
	}
	old, err := readEarlier(filepath.Join(dir, earlierEntries))
	if err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(to), os.MkdirAll(to, 0o700)); err != nil {
		return err
	}
	s, err := openStore(to, log)
	if err != nil {
		return err
	}
	for _, k := range slices.Sorted(maps.Keys(votes)) {
		err = errors.Join(err, s.Set([]byte(k), votes[k]))
	}
	for part := range slices.Chunk(old, 256) {
		err = errors.Join(err, s.StoreLogs(part))
	}
	return errors.Join(err, s.Close())
}

// earlierHead is that of an earlier record: u32 length of the data, u32 CRC-32C of
// everything else, u64 entry, u64 flush, u32 how many records of it came before,
// u32 how many follow. Data, and zeros up to a multiple of 8, come behind it.
const earlierHead = 32

// readEarlier reads the entries of files called SEQUENCE-FIRST.wal. One that begins
// at or before the end of those before it cuts them there; -fresh.wal begins anew.
func readEarlier(dir string) (out []*raft.Log, err error) {
	names, err := filepath.Glob(filepath.Join(dir, "*.wal")) // in the order of their sequence
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		var seq, first uint64
		base := strings.TrimSuffix(strings.TrimSuffix(filepath.Base(name), ".wal"), "-fresh")
		if _, err := fmt.Sscanf(base, "%16x-%16x", &seq, &first); err != nil {
			continue // none of ours
		}
		read, rest := readFlushes(b, first)
		if len(read) == 0 {
			continue // its first flush was interrupted
		}
		for at := 0; at+earlierHead <= len(rest); at += 8 { // what an interrupted flush left begins where it would have gone
			if i, before, _, _, ok := earlierRecord(rest[at:]); ok && i-before > first+uint64(len(read)) {
				return nil, &DamagedError{File: name, Entry: first + uint64(len(read)), Why: errUnsealed}
			}
		}
		switch {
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
