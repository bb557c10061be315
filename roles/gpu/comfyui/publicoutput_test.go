package comfyui

import (
	"slices"
	"testing"
)

func TestPublicOutputEndsWithARunsFirstParticipantJob(t *testing.T) {
	busy := false
	p := &Process{cfg: Config{Busy: func() bool { return busy }}}
	printWhile := func(holdingJob bool, text string) {
		busy = holdingJob
		p.printed(text)
	}
	printWhile(false, "first start")
	printWhile(true, "a check job")
	p.MarkOutputPrivate()
	printWhile(true, "a participant's job")
	printWhile(false, "a thread that the job left behind")
	p.public.beginRun()
	printWhile(true, "a job that was claimed before the restart")
	printWhile(false, "after that job")
	p.public.beginRun()
	printWhile(false, "third start")

	var got []string
	for _, line := range p.PublicOutput() {
		got = append(got, line.Text)
	}
	if want := []string{"first start", "a check job", "third start"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for range 2 * maxPublicLines {
		printWhile(false, "more")
	}
	if n := len(p.PublicOutput()); n != maxPublicLines {
		t.Errorf("kept %d lines", n)
	}
}
