package login

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
)

// IsPhone reports whether a request comes from a phone's browser. Tablets have room for ComfyUI.
func IsPhone(ctx *fasthttp.RequestCtx) bool {
	if hint := ctx.Request.Header.Peek("Sec-CH-UA-Mobile"); len(hint) > 0 {
		return string(hint) == "?1"
	}
	agent := string(ctx.UserAgent())
	return strings.Contains(agent, "Mobi") && !strings.Contains(agent, "iPad")
}

// opensFilm reports whether signing in without a destination opens Film, as it always does on a phone.
func (p *Pages) opensFilm(ctx *fasthttp.RequestCtx, u cluster.User) bool {
	return IsPhone(ctx) || p.WorksInComfyUI != nil && !p.WorksInComfyUI(u)
}

// startPage is where a participant goes after signing in without a destination. choice is the button that they pressed.
func (p *Pages) startPage(ctx *fasthttp.RequestCtx, u cluster.User, choice string) string {
	if choice != "comfyui" && p.opensFilm(ctx, u) {
		return "/" + string(u) + "/workshop/film"
	}
	return "/" + string(u) + "/"
}
