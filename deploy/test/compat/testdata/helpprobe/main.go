// Command helpprobe prints the page that desk.Help serves. It uses only released names, so it builds with any release.
package main

import (
	"context"
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/roles/gateway/desk"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

func main() {
	c := &web.Call{RequestCtx: &fasthttp.RequestCtx{}, Life: context.Background(), User: "kim", Prefix: "/kim", Path: "/workshop/help"}
	c.Request.SetRequestURI("/kim/workshop/help")
	desk.Help(c)
	fmt.Printf("%d\n%s", c.Response.StatusCode(), c.Response.Body())
}
