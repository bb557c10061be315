package backups

import (
	"bytes"
	"io"
	"log/slog"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/state"
)

// ReadSnapshot reads the rest of a snapshot file and checks that it can be restored. It loads the
// data into empty tables, because files from earlier releases have no checksum.
func ReadSnapshot(r io.Reader, im consensus.Image) ([]byte, error) {
	body, err := consensus.ReadImageBody(r, im)
	if err != nil {
		return nil, err
	}
	if err := state.New(slog.New(slog.DiscardHandler)).Restore(bytes.NewReader(body)); err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "the snapshot cannot be restored (%v); use another copy", err)
	}
	return body, nil
}
