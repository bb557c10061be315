package gateway

import "github.com/ahelme/comfyume/roles/gateway/internal/rgthree"

// packRoutes are the routes of node packs that the gateway implements itself. A pack's own
// handlers are never called, because they would answer from a GPU that all users share.
// inventory.GatewayAnswers lists the same routes for `pack add`.
func (g *Gateway) packRoutes() []route {
	return []route{
		{"GET", "/vhs/viewvideo", reads, 0, g.vhs.ViewVideo},
		{"GET", "/viewvideo", reads, 0, g.vhs.ViewVideo},
		{"GET", "/vhs/viewaudio", reads, 0, g.vhs.ViewAudio},
		{"GET", "/vhs/queryvideo", reads, 0, g.vhs.QueryVideo},
		{"GET", "/vhs/getpath", reads, 0, g.vhs.GetPath},
		{"GET", "/getpath", reads, 0, g.vhs.GetPath},

		{"GET", "/rgthree/logo.svg", reads, 0, g.rgthree.Logo},
		{"GET", "/rgthree/logo_markup.svg", reads, 0, g.rgthree.Logo},
		{"GET", "/rgthree/api/config", reads, 0, g.rgthree.Config},
		{"GET", "/rgthree/api/print", reads, 0, rgthree.Print},
		{"GET", "/rgthree/api/incompatible-extensions", reads, 0, g.rgthree.IncompatibleExtensions},
		{"GET", "/rgthree/api/{folder}", reads, 0, g.rgthree.List},
		{"GET", "/rgthree/api/{folder}/info", reads, 0, g.rgthree.Info},
		{"GET", "/rgthree/api/{folder}/info/refresh", reads, 0, g.rgthree.Refresh},
		{"GET", "/rgthree/api/{folder}/img", reads, 0, g.rgthree.Image},
	}
}
