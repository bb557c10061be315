package media

import (
	"context"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// maxChecked is the largest upload whose familiar extension is checked, because opening a blob verifies all of it.
const maxChecked = 32 << 20

// KindByContent corrects the kind that takes.KindOf gives an upload. misnamed means that browsers and ComfyUI, which
// go by its name, would misread it. It never waits for another server or the bucket.
func (m *Store) KindByContent(ctx context.Context, f files.File, byName string) (kind string, misnamed bool) {
	if m.clips.Known(f.Ref).Kind == mediafile.KindAudio { // This also covers the files that aren't opened here.
		return "sound", byName != "sound"
	}
	isUnknown := byName == "other"
	if f.Place.Area != files.Input || !isUnknown && f.Size > maxChecked {
		return byName, false
	}
	if _, here := m.cfg.Blobs.Has(ctx, f.Ref); !here || m.source(ctx, f).Streamed {
		return byName, false
	}
	d, _ := m.clips.Header(ctx, f.Ref) // An unreadable file keeps the kind of its name.
	switch kind = byName; {
	case d.Kind == mediafile.KindImage, d.Kind == mediafile.KindAnimation && isUnknown:
		kind = "picture"
	case d.Kind == mediafile.KindVideo && byName != "sound": // Cover art can be a video track.
		kind = "film"
	case d.Kind == mediafile.KindAudio:
		kind = "sound"
	}
	return kind, kind != byName || d.IsHEIF() && !isHEIF(f.Place.Name)
}
