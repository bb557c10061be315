package shots

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"hash/maphash"
	"io"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
)

// Parsing a workflow takes several times its size in memory. Of one that is larger than
// maxParsedBytes only the id is read, which the frontend writes first.
const (
	maxParsedBytes = 2 << 20
	idSearchBytes  = 64 << 10
)

func readOutline(ctx context.Context, seed maphash.Seed, s userdata.Source) (outline, error) {
	if s.Size <= maxParsedBytes || s.Open == nil {
		raw, err := s.Read(ctx)
		return outlineOf(seed, raw), err
	}
	r, err := s.Open(ctx)
	if err != nil {
		return outline{}, err
	}
	head, err := io.ReadAll(io.LimitReader(r, idSearchBytes))
	return outline{id: leadingID(head)}, errors.Join(err, r.Close())
}

// leadingID returns the id of a workflow from its first bytes, or "" if it is not among them.
func leadingID(head []byte) string {
	d := json.NewDecoder(bytes.NewReader(head))
	if first, err := d.Token(); err != nil || first != json.Delim('{') {
		return ""
	}
	for {
		var value json.RawMessage
		key, err := d.Token()
		if err != nil || d.Decode(&value) != nil {
			return ""
		}
		if key == "id" {
			id, _ := rawjson.Text(value)
			return cluster.Clip(id, maxKey)
		}
	}
}
