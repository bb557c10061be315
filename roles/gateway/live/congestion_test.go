package live

import (
	"bytes"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// stalled returns a socket that writes nothing, and a function that gives it a preview.
func stalled() (*sock, func(events.Frame)) {
	s := newSock(nil, "ann", signin.Identity{}, "tab")
	s.metadata = true
	return s, func(f events.Frame) {
		new(Hub).give(s, &jobs.Job{ID: jobs.ID{Prompt: "prompt"}}, events.Said{Type: events.TypePreview, Raw: f.Raw}, nil)
	}
}

func TestBurstOfAnimationFramesIsKeptWithinABacklogLimit(t *testing.T) {
	s, give := stalled()
	frameAt := func(i int) events.Frame {
		return events.NewPreview(events.FormatJPEG, append([]byte{0, byte(i), 0xff, 0xd8, 0xff}, make([]byte, 30<<10)...))
	}
	for i := range 48 {
		give(frameAt(i))
	}
	if len(s.queue) != 48 {
		t.Errorf("%d of 48 frames are queued", len(s.queue))
	}
	for i := range 1000 {
		give(frameAt(i))
	}
	if s.backlog() > animationBacklog+31<<10 {
		t.Errorf("%d bytes are queued", s.backlog())
	}
}

func TestSlowPageKeepsTheLastPreviewOfEachNode(t *testing.T) {
	s, give := stalled()
	only := events.NewPreviewMetadata(events.PreviewMeta{NodeID: "1"}, []byte("only"))
	give(only)
	for i := range 100 {
		give(events.NewPreviewMetadata(events.PreviewMeta{NodeID: "2"}, []byte{byte(i)}))
	}
	kept := slices.ContainsFunc(s.queue, func(f frame) bool { return bytes.Equal(f.data, only.Raw) })
	if !kept || len(s.queue) > softQueue {
		t.Errorf("kept the first node's preview: %v; %d frames are queued", kept, len(s.queue))
	}
}

// queuedPreviews counts the previews that wait on a socket.
func queuedPreviews(s *sock) int {
	return len(slices.DeleteFunc(slices.Clone(s.queue), func(f frame) bool { return f.lane != previewLane }))
}

func TestWaitingForAReplyIsNotCongestion(t *testing.T) {
	s, give := stalled()
	sendPreviews := func(n int) {
		for range n {
			give(events.NewPreviewMetadata(events.PreviewMeta{NodeID: "1"}, []byte("preview")))
		}
	}
	first, second := make(chan struct{}), make(chan struct{})
	s.enqueue(frame{barrier: first})
	s.enqueue(frame{barrier: second})
	close(second)
	sendPreviews(100)
	if got := queuedPreviews(s); got != 100 {
		t.Errorf("during the wait, %d of 100 previews were kept", got)
	}

	close(first)
	sendPreviews(100)
	if got := queuedPreviews(s); got != 100+softQueue {
		t.Errorf("after the wait, %d previews were kept, want the 100 held and %d more", got, softQueue)
	}

	for more := true; more; {
		_, more, _ = s.next(0)
	}
	sendPreviews(100)
	if got := queuedPreviews(s); got != softQueue {
		t.Errorf("after catching up, %d previews were kept, want the usual %d", got, softQueue)
	}
}

func TestPreviewsHeldForAReplyAreLimited(t *testing.T) {
	for _, size := range []int{1, 100 << 10} {
		s, give := stalled()
		s.enqueue(frame{barrier: make(chan struct{})})
		for range 1000 {
			give(events.NewPreviewMetadata(events.PreviewMeta{NodeID: "1"}, make([]byte, size)))
		}
		if len(s.queue) > animationQueue+softQueue || s.backlog() > animationBacklog+(softQueue+2)*size {
			t.Errorf("previews of %d bytes: %d frames and %d bytes are queued", size, len(s.queue), s.backlog())
		}
	}
}
