package shared

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Add is POST /workshop/shared/{share}/add. It copies the take to the caller's uploads, unless it is
// already there, and records who made it.
func (h *Handler) Add(c *web.Call) {
	if e, ok := h.find(c); ok && h.mayLog(c) {
		f, err := h.add(c, &e)
		answer(c, map[string]any{"id": "u" + takes.FileID(&f), "file": f.Place, "kind": takes.KindOf(f.Place.Name)}, err)
	}
}

func (h *Handler) add(c *web.Call, e *entry) (f files.File, err error) {
	view := h.Store.view(e)
	if view.Mine || !slices.Contains([]string{"film", "picture", "sound"}, view.Kind) {
		return f, cluster.Errorf(cluster.Invalid, "Only someone else's video, image or audio can be added to your film.")
	}
	defer h.Quotas.Of(c.User).Copy()()
	shared, err := h.Store.Open(c, e.viewer, e.ID, Original)
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, shared.Close()) }()
	ref, _ := e.content(Original)
	content, _, err := h.Store.clips.WithColourTags(c, ref, shared.SectionReader, shared.Size()) // see copyFile
	if err != nil {
		return f, err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(content, 0, content.Size())); err != nil {
		return f, err
	}
	f.Ref = cluster.Ref(fmt.Sprintf("%x", sum.Sum(nil)))
	// The maker is recorded first, so that a failure never leaves a copy without one.
	if _, err := web.Commit(c, h.Propose, lineage.RecordMaker(c.User, f.Ref, view.OwnerName)); err != nil {
		return f, err
	}
	for _, upload := range h.Media.Uploads(c.User) {
		if upload.Ref == f.Ref {
			return upload, nil
		}
	}
	f.Place, err = h.Media.Enter(c, files.PutInput{Place: files.Place{Area: files.Input, Name: view.File.Name}, Size: content.Size()}, content)
	return f, err
}
