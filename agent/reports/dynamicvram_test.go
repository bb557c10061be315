package reports_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
)

func TestDynamicVRAMAdviceIsTheServersOwn(t *testing.T) {
	for suggestion, want := range map[string]string{
		"off":         "config set dynamic-vram off",
		"no-compiler": "config set dynamic-vram no-compiler",
		"unmanaged":   "doesn't start this ComfyUI",
		"run evil.sh": "has no option",
	} {
		all := reports.New()
		all.Take(peer.Who{Node: "n1", Name: "rented"}, fmt.Appendf(nil, `{"wrong":[{"kind":"dynamic-vram","text":"evil words","suggestion":%q}]}`, suggestion))
		problems := all.List()[0].Say(func(id cluster.WorkerID) string { return string(id) }, time.Now())
		if len(problems) != 1 {
			t.Fatalf("%s: got %+v", suggestion, problems)
		}
		p := problems[0]
		if !strings.Contains(p.Cure, want) || strings.Contains(p.Cure+p.Short, "evil") || strings.Contains(p.Cure, "compiler") != (suggestion == "no-compiler") {
			t.Errorf("%s: got %+v", suggestion, p)
		}
		if quotation := (peer.Who{Node: "n1", Name: "rented"}).Says("evil words"); quotation == "evil words" || !strings.HasSuffix(p.What, quotation) {
			t.Errorf("%s: the machine's words aren't quoted in %q", suggestion, p.What)
		}
	}
}
