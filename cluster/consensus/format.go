package consensus

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
)

// The newest formats that this build reads and writes. A file without a number has format 1.
const (
	identityFormat = 1
	storeFormat    = 1
)

// Releases up to data format 7 check no format number except the level in identity.json. These
// levels make them refuse a folder that they would otherwise open with part of its data.
const (
	// storeLevel excludes the releases that ignore store.db and start an empty legacy log beside it.
	storeLevel = 4
	// mergeLevel also excludes those that delete a legacy log unread if store.db exists.
	mergeLevel = 8
)

// Formats describes how a log's folder is stored.
type Formats struct {
	Level  uint32 // the workshop's data format as last recorded here; 0 if there is no log
	Legacy bool   // the log is in the legacy format, which Open converts
}

// Inspect reports a folder's formats, or why a build that supports a data format level (0: any)
// cannot open it. It changes nothing, and the folder may be in use. The format of store.db is
// checked when the log is opened, because a running agent locks that file.
func Inspect(dir string, level uint32) (Formats, error) {
	if exists(filepath.Join(dir, firstFile)) {
		return Formats{}, firstBuild(dir)
	}
	stored, err := loadIdentity(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Formats{}, err
	}
	if level > 0 && stored.RequiredLevel > level {
		return Formats{}, cluster.Errorf(cluster.Invalid, "this workshop uses data format %d, but this version only supports up to format %d, so nothing was changed. Install the version that ran here before, or a newer one.", stored.RequiredLevel, level)
	}
	return Formats{Level: stored.Level, Legacy: hasLegacyLog(filepath.Join(dir, logFolder))}, nil
}

// formatKey holds the format of store.db, beside Raft's term and vote.
const formatKey = "ComfyumeFormat"

// encodeFormat adds a checksum, so that corruption is not reported as a newer format.
func encodeFormat(format uint32) []byte {
	b := binary.BigEndian.AppendUint32(nil, format)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// checkFormat refuses a store that a newer build wrote.
func (s *store) checkFormat() error {
	b, err := s.Get([]byte(formatKey))
	switch {
	case errors.Is(err, raftboltdb.ErrKeyNotFound):
		return nil
	case err != nil:
		return &DamagedError{File: s.path, Why: err}
	case len(b) != 8 || crc32.Checksum(b[:4], castagnoli) != binary.BigEndian.Uint32(b[4:]):
		return &DamagedError{File: s.path, Why: errUnsealed}
	case binary.BigEndian.Uint32(b) > storeFormat:
		return folder.NewerFormat(s.path, uint64(binary.BigEndian.Uint32(b)), storeFormat)
	}
	return nil
}

// stampFormat records the format. Doing so at every start finds a failing disk before Raft would wait for it.
func (s *store) stampFormat() error {
	return s.Set([]byte(formatKey), encodeFormat(storeFormat))
}
