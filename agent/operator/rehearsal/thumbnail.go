package rehearsal

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/picture"
)

// thumbnailSize is the longest side of a template's thumbnail, in pixels.
const thumbnailSize = 640

// origin is the extra_data of a rehearsal's job. The template may be edited while the job runs.
type origin struct {
	Version cluster.Ref `json:"workshop_template_version"`
}

// keepThumbnail stores and returns a small copy of a run's result, which outlives the result itself. A result that
// has no image, such as audio, leaves the template without a thumbnail.
func (s *Stage) keepThumbnail(ctx context.Context, template string, user cluster.User, extraData []byte, results []files.File) ([]byte, error) {
	var from origin
	source := thumbnailSource(results)
	if source == "" || json.Unmarshal(extraData, &from) != nil || from.Version == "" {
		return nil, nil
	}
	f, err := s.Blobs.Open(ctx, source)
	if err != nil {
		return nil, err
	}
	original := picture.Source{Size: f.Size(), Open: func() (io.ReadCloser, error) { return s.Blobs.Open(ctx, source) }}
	if err := f.Close(); err != nil {
		return nil, err
	}
	var small bytes.Buffer
	if err := s.pictures.Small(ctx, string(user), thumbnailSize, &small, original); err != nil {
		return nil, err
	}
	ref, _, err := s.Blobs.Put(ctx, bytes.NewReader(small.Bytes()), int64(small.Len()))
	if err != nil {
		return nil, err
	}
	return small.Bytes(), cluster.Commit(ctx, s.Propose, &classroom.SetTemplateThumbnail{Name: template, Thumbnail: ref, Version: from.Version})
}

// thumbnailSource picks the image that best represents a job: saved files before previews, then videos
// before images, then the first. It returns "" if no result has an image.
func thumbnailSource(results []files.File) (source cluster.Ref) {
	best := -1
	for _, f := range results {
		image, rank := f.Proxies.Poster, 0
		if slices.Contains([]string{".png", ".jpg", ".jpeg", ".webp", ".gif"}, strings.ToLower(path.Ext(f.Place.Name))) {
			image = cmp.Or(image, f.Ref)
		}
		if f.Place.Area == files.Output {
			rank += 2
		}
		if f.Proxies.Millis > 0 {
			rank++
		}
		if image != "" && rank > best {
			source, best = image, rank
		}
	}
	return source
}
