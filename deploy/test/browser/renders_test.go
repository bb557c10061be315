//go:build browser

package browser_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestFilmShowsARenderThroughARestart(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, none := a.Client("user001"), struct{}{}
	upload(t, ann, nil, "a.mp4", mediatest.Clip{}.Bytes(t))
	addUploadsToCut(t, ann)
	ann.JSON(t, "POST", "/workshop/film", map[string]any{"title": "The <b>Lighthouse"}, nil)
	ann.JSON(t, "POST", "/workshop/cut/render", none, nil)
	a.Kill()
	a.Launch(t)
	a.Ready(t, time.Minute)

	const latest = `document.querySelector(".renders .tile:last-child b")?.textContent`
	p := deskPage(t, a, "film")
	p.When(latest + ` === "Render 1"`)
	ann.JSON(t, "POST", "/workshop/cut/render", none, nil)
	p.When(latest + ` === "Render 2" && document.querySelectorAll(".renders .tile").length === 2`)
	p.When(`document.querySelector(".renders h2").textContent === "The <b>Lighthouse" && document.querySelector("#outside").hidden`)

	upload(t, ann, nil, "plate.png", photo(t, 0))
	addUploadsToCut(t, ann)
	var cut map[string]any
	ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
	for _, clip := range cut["clips"].([]any) {
		if clip := clip.(map[string]any); clip["still"] == true {
			clip["out"] = 24 * 590
		}
	}
	ann.JSON(t, "POST", "/workshop/cut", cut, nil)
	ann.JSON(t, "POST", "/workshop/cut/render", none, nil)
	p.WaitText("Rendering ")
	look(t, p, "renders-1440")
	p.Screen(390, 900, true)
	look(t, p, "renders-390")
	p.Click("^Rendering")
	p.Click("^Stop rendering")
	p.Click("^Play film$")
	p.When(`document.querySelector(".player h1")?.textContent.includes("Render 2")`)
	p.WaitText("Your cut has changed since this render.")
	look(t, p, "renders-outdated")
}
