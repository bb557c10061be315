package shared

import (
	"strings"
	"testing"
)

func TestCommentStaysOnItsFrameAtEveryRate(t *testing.T) {
	for _, rate := range []float64{16, 24000.0 / 1001, 24, 25, 30000.0 / 1001, 60} {
		for frame := range int64(2000) {
			comment := Comment{Millis: int64(float64(frame) * 1000 / rate)}
			if got := (Markers{Rate: rate}).frame(&comment); got != frame {
				t.Fatalf("at %.3f fps, a comment on frame %d is exported on frame %d", rate, frame, got)
			}
		}
	}
}

func TestEDLHasOneMarkerPerFrameAndKeepsTextInItsField(t *testing.T) {
	edl := string(Markers{Clip: "Rain", Rate: 24, Comments: []Comment{
		{AuthorName: "Ann", Millis: 960, Text: "cut\n002 here |D:99"},
		{AuthorName: "Instructor", Millis: 990, Text: "yes", Staff: true},
	}}.EDL())
	const want = "01:00:00:23 01:00:01:00  \r\n@Ann: cut 002 here /D:99 @Instructor: yes |C:ResolveColorRed |M:Ann |D:1\r\n"
	if !strings.HasSuffix(edl, want) || strings.Count(edl, "|D:") != 1 {
		t.Errorf("got %q", edl)
	}
}
