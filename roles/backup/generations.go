package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

const (
	generations   = "generations/"
	maxGeneration = 4 << 10 // bytes
)

// PutGeneration stores the marker of a takeover or a restore, in a target that has been prepared.
func (v *Vault) PutGeneration(ctx context.Context, g cluster.Generation, marker []byte) error {
	if _, err := v.marker(ctx); err != nil {
		return err
	}
	return v.putVerified(ctx, generations+g.String()+".json", marker)
}

// GenerationsAfter returns the markers of the generations after g, without checking them.
func (v *Vault) GenerationsAfter(ctx context.Context, g cluster.Generation) (markers [][]byte, _ error) {
	objects, failed := listSizes(ctx, v.shelf, generations)
	for name, size := range objects {
		other, err := cluster.ParseGeneration(strings.TrimSuffix(path.Base(name), ".json"))
		if err == nil && other.Compare(g) > 0 && size <= maxGeneration {
			raw, err := small(ctx, v.shelf, name)
			markers, failed = append(markers, raw), errors.Join(failed, err)
		}
	}
	return markers, failed
}

// forkPin distinguishes these pins from those of archived courses.
const forkPin = `{"schema_version":1,"backup":%q,"reason":"fork"}`

// PinAbandoned protects an abandoned history's backup from Thin, or ends that. It leaves any other pin alone.
func (v *Vault) PinAbandoned(ctx context.Context, name string, keep bool) error {
	own := fmt.Appendf(nil, forkPin, name)
	switch pin, err := small(ctx, v.shelf, pins+name+".json"); {
	case err != nil && cluster.CodeOf(err) != cluster.NotFound:
		return err
	case err != nil && keep:
		return v.putVerified(ctx, pins+name+".json", own)
	case !keep && bytes.Equal(pin, own):
		return v.Unpin(ctx, name)
	}
	return nil
}
