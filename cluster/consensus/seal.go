package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/hashicorp/raft"
)

// An entry as it is given to the store, as the data of another, little-endian:
//
//	0  u32 CRC-32C of what follows
//	4  u64 entry
//	12 u64 term
//	20 i64 nanoseconds since 1970 at which it was appended, 0 = not known
//	28 u32 length of the extensions
//	32 u8  type
//	33 extensions, then the data
const sealHead = 33

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errUnsealed = errors.New("checksum mismatch")
)

// seal is an entry with its checksum.
func seal(l *raft.Log) *raft.Log {
	le := binary.LittleEndian
	b := make([]byte, sealHead, sealHead+len(l.Extensions)+len(l.Data))
	le.PutUint64(b[4:], l.Index)
	le.PutUint64(b[12:], l.Term)
	if !l.AppendedAt.IsZero() {
		le.PutUint64(b[20:], uint64(l.AppendedAt.UnixNano())) //nolint:gosec // and back
	}
	le.PutUint32(b[28:], uint32(len(l.Extensions))) //nolint:gosec // few
	b[32] = byte(l.Type)
	b = append(append(b, l.Extensions...), l.Data...)
	le.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	return &raft.Log{Index: l.Index, Data: b}
}

// unseal reads one. What it returns is the data's.
func unseal(b []byte, out *raft.Log) error {
	le := binary.LittleEndian
	if len(b) < sealHead || crc32.Checksum(b[4:], castagnoli) != le.Uint32(b) || int(le.Uint32(b[28:])) > len(b)-sealHead {
		return errUnsealed
	}
	*out = raft.Log{Index: le.Uint64(b[4:]), Term: le.Uint64(b[12:]), Type: raft.LogType(b[32])}
	if at := int64(le.Uint64(b[20:])); at != 0 { //nolint:gosec // as it was written
		out.AppendedAt = time.Unix(0, at)
	}
	out.Data = b[sealHead:]
	if n := int(le.Uint32(b[28:])); n > 0 {
		out.Extensions, out.Data = out.Data[:n:n], out.Data[n:]
	}
	return nil
}

// DamagedError says that the disk no longer holds what had been appended.
type DamagedError struct {
	File  string
	Entry uint64 // the first that cannot be read, 0 = not known
	Why   error
}

func (e *DamagedError) Error() string {
	if e.Entry > 0 {
		return fmt.Sprintf("the replicated log is corrupt: entry %d in %s cannot be read: %v", e.Entry, e.File, e.Why)
	}
	return fmt.Sprintf("the replicated log is corrupt: %s cannot be read: %v", e.File, e.Why)
}

func (e *DamagedError) Unwrap() error { return e.Why }
