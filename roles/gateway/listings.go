package gateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// TemplatesTooNew returns the titles of the templates that need a newer ComfyUI than the workshop
// runs, most important first. It omits those that need one after upTo, unless that is "".
func (g *Gateway) TemplatesTooNew(upTo string) []string {
	listings := g.catalog.Listings()
	return g.versions.Titles(upTo, func(name string) string { return templates.Title(listings, name) })
}

// Templates returns each template's title and thumbnail, and what the workers lack for it.
func (g *Gateway) Templates() []templates.Status { return g.catalog.Statuses() }

// ContactSheet returns one PNG of 16 frames from across a video, for judging a template's rehearsal.
func (g *Gateway) ContactSheet(ctx context.Context, user cluster.User, video files.File) ([]byte, error) {
	in := ffmpeg.Input{Files: []cluster.Ref{video.Ref}, Ext: strings.ToLower(path.Ext(video.Place.Name))}
	if proxy := video.Proxies.Proxy; proxy != "" {
		in = ffmpeg.Input{Files: []cluster.Ref{proxy}, Ext: ".mp4"}
	}
	// Repeating the last frame leaves no tile empty.
	const filters = "fps=15000/%d:round=up,scale=160:160,format=rgb24,tpad=stop=16:stop_mode=clone,tile=4x4"
	return g.converter.Still(ctx, user, in, fmt.Sprintf(filters, video.Proxies.Millis))
}

// templateReadiness ranks the templates by what the GPUs have, and else by what they can download.
func (g *core) templateReadiness() map[string]templates.Readiness {
	ranks, table := map[string]templates.Readiness{}, g.cfg.Tables.Catalogue()
	for _, s := range g.caps.Templates() {
		blocked := func(m templates.Model) bool {
			row := table.Model(catalogue.ID{Folder: workflow.ModelKind(m.Folder), Name: m.Name})
			return row.IsBlocked(table.Holdings())
		}
		if s.Ready {
			ranks[s.Name] = templates.Available
		} else if !slices.ContainsFunc(s.Models, blocked) {
			ranks[s.Name] = templates.Downloadable
		}
	}
	return ranks
}

// thumbnail serves a template's result from the rehearsal, or its preview or a plain colour while there is none.
func (g *comfyAPI) thumbnail(c *web.Call, name string, t *templates.Template) {
	body := t.Preview()
	var err error
	if ref := t.Thumbnail(g.catalog.Listings(), name); ref != "" {
		if body, err = g.readBlob(c, ref); err != nil {
			g.log.Debug("could not read a template's thumbnail; serving a plain colour", "template", name, "err", err)
		}
	}
	if body == nil || err != nil {
		if body, err = placeholder(name); err != nil {
			c.Fail(err)
			return
		}
	}
	c.PageFile(body, "image/jpeg", false) // the stock frontend always asks at the same address, so it must revalidate
}

func (g *comfyAPI) readBlob(c *web.Call, ref cluster.Ref) ([]byte, error) {
	f, err := g.cfg.Blobs.Open(c, ref)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(f)
}

// placeholder is a JPEG of one colour, which depends on the name.
func placeholder(name string) ([]byte, error) {
	sum := sha256.Sum256([]byte(name))
	colour := color.RGBA{sum[0]/2 + 48, sum[1]/2 + 48, sum[2]/2 + 48, 255}
	var out bytes.Buffer
	err := jpeg.Encode(&out, image.NewPaletted(image.Rect(0, 0, 320, 180), color.Palette{colour}), nil)
	return out.Bytes(), err
}
