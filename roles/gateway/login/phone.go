package login

import (
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
)

// isPhone reports whether a request comes from a phone's browser. Tablets have room for ComfyUI.
func isPhone(ctx *fasthttp.RequestCtx) bool {
	if hint := ctx.Request.Header.Peek("Sec-CH-UA-Mobile"); len(hint) > 0 {
		return string(hint) == "?1"
	}
	agent := string(ctx.UserAgent())
	return strings.Contains(agent, "Mobi") && !strings.Contains(agent, "iPad")
}

// startPage is where a participant goes after signing in without a destination: the desk on a phone,
// unless they chose ComfyUI, and ComfyUI elsewhere.
func startPage(ctx *fasthttp.RequestCtx, u cluster.User, choice string) string {
	if isPhone(ctx) && choice != "comfyui" {
		return "/" + string(u) + "/workshop/desk"
	}
	return "/" + string(u) + "/"
}
