package gateway

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/desk"
	"github.com/ahelme/comfyume/roles/gateway/looks"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// errProjectorPass is Forbidden rather than Unauthorized, because signing in would not help.
var errProjectorPass = cluster.Errorf(cluster.Forbidden, "This projector link has expired. Open the projector again from the dashboard's Screening page.")

// projectorClip is everything that the room learns about a take.
type projectorClip struct {
	ID       string `json:"id"`
	Title    string `json:"title"`
	Author   string `json:"author"`
	Kind     string `json:"kind"`
	Filename string `json:"filename"` // only its extension is the take's
	Size     int64  `json:"size"`
	Proxy    bool   `json:"proxy,omitempty"`
	Millis   int64  `json:"length_ms,omitempty"`
}

// projector serves the projector window. Its page and scripts are public. The playlist and its clips
// need a projector pass in the query, and no cookie or other sign-in is read.
func (g *class) projector(ctx *fasthttp.RequestCtx) {
	c := &web.Call{RequestCtx: ctx, Life: g.life, Memory: g.memory}
	rest := strings.TrimPrefix(web.RawPath(ctx), looks.ProjectorPrefix)
	switch folder, name, _ := strings.Cut(rest, "/"); {
	case rest == "":
		desk.Projector(c)
	case folder == "ui":
		c.Params = map[string]string{"file": name}
		desk.File(c)
	case rest == "playlist":
		if g.admitProjector(c) {
			g.projectorPlaylist(c)
		}
	case folder == "clips":
		if g.admitProjector(c) {
			g.projectorMedia(c, name)
		}
	default:
		c.Plain(fasthttp.StatusNotFound, "404: Not Found")
	}
}

// admitProjector checks the request's pass, and refuses the request if it is not valid.
func (g *class) admitProjector(c *web.Call) bool {
	err := g.cfg.SignIn.CheckProjector(string(c.QueryArgs().Peek("pass")))
	if cluster.CodeOf(err) == cluster.Unauthorized {
		err = errProjectorPass
	}
	if err != nil {
		c.Fail(err)
	}
	return err == nil
}

func (g *class) projectorPlaylist(c *web.Call) {
	clips := []projectorClip{}
	for _, v := range g.shared.Store.Playlist() {
		clips = append(clips, projectorClip{
			ID: v.ID, Title: v.Title, Author: v.OwnerName, Kind: v.Kind, Filename: "take" + path.Ext(v.File.Name), Size: v.Size, Proxy: v.Proxy, Millis: v.Millis,
		})
	}
	body, err := json.Marshal(map[string]any{"title": g.cfg.Course().Title, "clips": clips})
	if err != nil {
		c.Fail(err)
		return
	}
	etag := fmt.Sprintf(`"%.12x"`, sha256.Sum256(body))
	c.Response.Header.Set(fasthttp.HeaderETag, etag)
	if web.HasETag(c.RequestCtx, etag) {
		c.SetStatusCode(fasthttp.StatusNotModified)
		return
	}
	c.Compressed(body)
}

func (g *class) projectorMedia(c *web.Call, id string) {
	if !slices.ContainsFunc(g.shared.Store.Playlist(), func(v shared.View) bool { return v.ID == id }) {
		c.Fail(sharing.ErrNotShared)
		return
	}
	m, err := g.shared.Store.Open(c, sharing.Staff(""), shared.ParseID(id), shared.VariantOf(c.QueryArgs().Has))
	if err != nil {
		c.Fail(err)
		return
	}
	m.Serve(c)
}
