package consensus

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
)

// An image on the wire and in a file: a line that says what it is, the length
// of its description (4 bytes, big-endian), the description (CBOR), the state.
const imageMagic = "comfyume table 1\n"

// maxDescription bounds an image's description, in bytes.
const maxDescription = 1 << 20

// WriteImage writes an image with its description, as ReadImage reads it.
func WriteImage(w io.Writer, im Image, body io.Reader) error {
	state, err := io.ReadAll(body)
	if err != nil {
		return fmt.Errorf("could not read the snapshot: %w", err)
	}
	sum := sha256.Sum256(state)
	im.SHA256 = sum[:]
	raw, err := cluster.Marshal(im)
	if err != nil {
		return fmt.Errorf("could not encode the snapshot header: %w", err)
	}
	head := binary.BigEndian.AppendUint32([]byte(imageMagic), uint32(len(raw))) //nolint:gosec // a description is small
	if _, err := w.Write(append(head, raw...)); err != nil {
		return fmt.Errorf("could not write the snapshot: %w", err)
	}
	if _, err := w.Write(state); err != nil {
		return fmt.Errorf("could not write the snapshot: %w", err)
	}
	return nil
}

// ReadImage reads the description; r stands at the state then.
func ReadImage(r io.Reader) (Image, error) {
	var im Image
	bad := cluster.Errorf(cluster.Invalid, "this is not a workshop snapshot")
	head := make([]byte, len(imageMagic)+4)
	if _, err := io.ReadFull(r, head); err != nil {
		return im, bad
	}
	if string(head[:len(imageMagic)]) != imageMagic {
		var format uint64
		if _, err := fmt.Sscanf(string(head), "comfyume table %d", &format); err == nil && format > 1 {
			return im, folder.NewerFormat("the snapshot", format, 1)
		}
		return im, bad
	}
	n := binary.BigEndian.Uint32(head[len(imageMagic):])
	if n > maxDescription {
		return im, bad
	}
	raw := make([]byte, n)
	if _, err := io.ReadFull(r, raw); err != nil {
		return im, bad
	}
	if err := cluster.Unmarshal(raw, &im); err != nil || im.Index == 0 {
		return im, bad
	}
	return im, nil
}

// ReadImageBody reads the state that follows a description, and checks its size and checksum.
func ReadImageBody(r io.Reader, im Image) ([]byte, error) {
	state, err := io.ReadAll(io.LimitReader(r, im.Size))
	if err != nil {
		return nil, fmt.Errorf("could not read the snapshot: %w", err)
	}
	if int64(len(state)) != im.Size {
		return nil, cluster.Errorf(cluster.Invalid, "the snapshot is incomplete (%d of %d bytes); use another copy", len(state), im.Size)
	}
	if sum := sha256.Sum256(state); len(im.SHA256) > 0 && !bytes.Equal(im.SHA256, sum[:]) {
		return nil, cluster.Errorf(cluster.Invalid, "the snapshot is corrupt (its checksum does not match); use another copy")
	}
	return state, nil
}
