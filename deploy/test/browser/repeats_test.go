//go:build browser

package browser_test

import (
	"testing"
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
	p.Goto(address)
	p.WaitText("Queue 4 takes")
}
