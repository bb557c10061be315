//go:build browser

package browser_test

import (
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestBatchWithAFixedSeedOffersVariations(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := visit(t, a, "user001", "prefix", usual, nil)
	p.CloseDialogs()
	p.LoadGraph(slowGraph(0.1, 1, 3, "fixed"))
	p.WaitSettled()
	p.SetBatchCount(4)
	p.QueueByButton()
	p.WaitFrame("execution_success", 4)
	inboxShows(t, p, "This run only repeats Take 1", "Make variations")
	keep(p, "repeats-notice")

	var class struct{ Repeats []struct{ Take string } }
	a.Client("user001").JSON(t, "GET", "/workshop/class", nil, &class)
	if len(class.Repeats) != 1 {
		t.Fatalf("the batch has the notices %+v, want one", class.Repeats)
	}
	address := p.Text(`document.querySelector('#workshop a[href*="variations="]').href`)
	if want := a.URL + "/user001/workshop/film?variations=" + class.Repeats[0].Take; address != want {
		t.Fatalf("the notice links to %s, want %s", address, want)
	}

	// Another participant has the GPU, so the next runs wait.
	mine, other := a.Client("user001"), a.Client("user002")
	other.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(0xffffff, 16, 600, 1000)}, nil)
	e2e.Until(t, time.Minute, "the GPU works", func() bool { return listed(t, other)[0].State == "running" })
	p.SetBatchCount(1)
	p.QueueByButton()
	inboxShows(t, p, "Cancel run")
	keep(p, "repeats-cancel")
	var kept struct {
		ID string `json:"prompt_id"`
	}
	mine.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(1, 32, "kept")}, &kept)
	p.Click("^Cancel run$")
	inboxShows(t, p, "Make variations")
	e2e.Until(t, time.Minute, "only the other job is open", func() bool {
		open := listed(t, mine)
		return len(open) == 1 && open[0].ID == kept.ID
	})
	p.LoadGraph(slowGraph(0.1, 1, 4, "fixed"))
	p.WaitSettled()
	p.QueueByButton()
	p.When(`!document.querySelector("#inbox").textContent.includes("Same seed")`)

	p.Goto(address)
	p.WaitText("Queue 4 takes")
}
