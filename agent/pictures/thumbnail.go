package pictures

import (
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
)

// templateThumbnail serves a template's thumbnail by its checksum, and no other stored file.
func (p *Pictures) templateThumbnail(w http.ResponseWriter, r *http.Request) error {
	ref, listed := cluster.Ref(r.URL.Query().Get("id")), false
	p.node.Core.Machine.Classroom(func(t *classroom.Table) {
		listed = slices.ContainsFunc(t.Listings(), func(l classroom.Listing) bool { return l.Thumbnail == ref })
	})
	if !listed || ref == "" {
		return cluster.Errorf(cluster.NotFound, "No template has this thumbnail.")
	}
	image, err := p.node.Core.Mirror.Open(r.Context(), ref)
	if err != nil {
		return err
	}
	defer func() { _ = image.Close() }()
	w.Header().Set("Content-Type", "image/jpeg")
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(image, 0, image.Size()))
	return nil
}
