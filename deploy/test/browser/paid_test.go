//go:build browser

package browser_test

import (
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestReservingAWorkerForPaidServices(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway,gpu", Hall: e2e.Hall(t), Name: "mello", Args: []string{"--comfyui-url=sketch"}})
	p := instructor(t, a)
	showPage(p, "machines")
	p.WaitText("GPU 1")
	choose := func(worker, item string) {
		e2e.Until(t, 2*time.Minute, "the menu offers "+item, func() bool {
			press(p, "Actions for "+worker)
			return strings.Contains(p.Text(`document.body.innerText`), item)
		})
		press(p, item)
	}
	choose("mello", "Use for paid services only")
	p.WaitText("mello will receive participants' Comfy.org keys")
	press(p, "Use for paid services")
	p.WaitText("Jobs that only call a paid service run on the machines marked")
	p.WaitText("No GPU is connected")
	keep(p, "paid-services")
	choose("mello", "Use as a GPU")
	p.WaitText("GPU 1")
}
