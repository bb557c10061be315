package userdata

import (
	"bytes"
	"hash/fnv"
	"strconv"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Checksum returns the 32-bit FNV-1a hash of a workflow. Pages can compute it over plain HTTP, unlike SHA-256.
func Checksum(raw []byte) uint32 {
	sum := fnv.New32a()
	_, _ = sum.Write(raw)
	return sum.Sum32()
}

// putIfUnchanged saves the request's body, or returns a Conflict if that would replace a version with another checksum.
// Repeating a save succeeds, because its answer may have been lost.
func (ud *Store) putIfUnchanged(c *web.Call, path, checksum string) error {
	want, err := strconv.ParseUint(checksum, 10, 32)
	if err != nil || len(c.Body) == 0 {
		return cluster.Errorf(cluster.Invalid, "if_checksum must be a 32-bit decimal number, and needs a request body.")
	}
	return ud.SaveIf(c, path, c.Body, func() error {
		current, err := ud.Workflow(c, c.User, path)
		switch {
		case cluster.CodeOf(err) == cluster.NotFound:
			return nil
		case err == nil && Checksum(current) != uint32(want) && !bytes.Equal(current, c.Body):
			return cluster.Errorf(cluster.Conflict, "A different version of this file is already saved.")
		}
		return err
	})
}
