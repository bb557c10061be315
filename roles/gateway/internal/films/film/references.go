package film

import (
	"context"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const maxReferenceName = 80 // bytes

// referenceTypes are the images that both a browser and ComfyUI's Load Image node can read.
var referenceTypes = []string{".png", ".jpg", ".jpeg", ".webp"}

type referenceView struct {
	Name      string `json:"name"`
	Value     string `json:"value"`
	Thumbnail string `json:"thumbnail"` // relative to the Film page
}

// file returns a reference's file, unless that was deleted or replaced.
func (s *Service) file(u cluster.User, r Reference) (files.File, bool) {
	f, ok := s.Media.UserFile(u, r.Value)
	return f, ok && f.Ref == r.Content
}

// referenceViews leaves out the references without a file. They return if it is restored.
func (s *Service) referenceViews(u cluster.User, all []Reference) []referenceView {
	views := []referenceView{}
	for _, r := range all {
		if f, ok := s.file(u, r); ok {
			query := url.Values{"type": {string(f.Place.Area)}, "subfolder": {f.Place.Subfolder}, "filename": {f.Place.Name}, "small": {"400"}, "v": {media.ThumbnailVersion(u, &f)}}
			views = append(views, referenceView{r.Name, r.Value, "../view?" + query.Encode()})
		}
	}
	return views
}

// IsReference reports whether a result is one of its owner's references. It reports true if the film can't be read now.
func (s Store) IsReference(ctx context.Context, u cluster.User, result files.Place) bool {
	references, err := s.References(ctx, u)
	return err != nil || slices.ContainsFunc(references, func(r Reference) bool { return files.PlaceOfValue(r.Value) == result })
}

// SetReference is POST /workshop/film/references with {"value", "name"}. An empty name removes the reference, and keeps its file.
// {"value", "undo": true} restores it.
func (s *Service) SetReference(c *web.Call) {
	var r struct {
		Reference
		Undo bool `json:"undo"`
	}
	if !c.Read(&r) {
		return
	}
	r.Name = cluster.Plain(r.Name, 4*maxReferenceName)
	s.answer(c, nil, s.updateAll(c, c.User, func(all *collection, _ *shots.List) error {
		at := slices.IndexFunc(all.References, func(own Reference) bool { return own.Value == r.Value })
		if r.Undo && at >= 0 { // a repeated request
			return nil
		}
		if r.Undo {
			return s.restoreReference(c.User, all, r.Value)
		}
		if at >= 0 && r.Name == "" {
			all.Undo.References = latest(append(all.Undo.References, removedReference{all.References[at], at}))
		}
		if at >= 0 {
			all.References = slices.Delete(all.References, at, at+1)
		}
		if r.Name == "" {
			return nil
		}
		if len(all.References) >= maxReferences {
			all.References = slices.DeleteFunc(all.References, func(own Reference) bool { _, ok := s.file(c.User, own); return !ok })
		}
		if err := s.completeReference(c.User, &r.Reference, all.References); err != nil {
			return err
		}
		if at < 0 {
			at = len(all.References)
		}
		all.References = slices.Insert(all.References, min(at, len(all.References)), r.Reference)
		return nil
	}))
}

// restoreReference also succeeds while the reference's take is deleted, because that may be restored next.
func (s *Service) restoreReference(u cluster.User, all *collection, value string) error {
	for i, r := range slices.Backward(all.Undo.References) {
		if r.Value != value {
			continue
		}
		if _, exists := s.file(u, r.Reference); exists {
			if err := s.completeReference(u, &r.Reference, all.References); err != nil {
				return err
			}
		}
		all.References = slices.Insert(all.References, max(0, min(r.Position, len(all.References))), r.Reference)
		all.Undo.References = slices.Delete(all.Undo.References, i, i+1)
		return nil
	}
	return cluster.Errorf(cluster.NotFound, "This reference can no longer be restored.")
}

// completeReference checks a new reference, and records its file's content.
func (s *Service) completeReference(u cluster.User, r *Reference, others []Reference) error {
	file, ok := s.Media.UserFile(u, r.Value)
	switch {
	case !ok || file.Place.Area == files.Temp:
		return cluster.Errorf(cluster.NotFound, "This take or upload no longer exists.")
	case !slices.Contains(referenceTypes, strings.ToLower(path.Ext(file.Place.Name))):
		return invalid("A reference must be a PNG, JPEG or WebP image. Save a frame of this file as a reference instead.")
	case len(r.Name) > maxReferenceName:
		return invalid("This name is too long. Shorten it and try again.")
	case len(others) >= maxReferences:
		return invalid("You can have up to %d references. Remove one first.", maxReferences)
	case slices.ContainsFunc(s.referenceViews(u, others), func(other referenceView) bool { return strings.EqualFold(other.Name, r.Name) }):
		return cluster.Errorf(cluster.Conflict, "Another reference has this name. Choose a different one.")
	}
	r.Content = file.Ref
	return nil
}
