package rehearsal

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
)

func TestEmptyFileInputGetsASubstitute(t *testing.T) {
	own := []files.File{
		{Place: files.PlaceOf(files.Output, "result.mp4")}, {Place: files.PlaceOf(files.Input, "voice.wav")}, {Place: files.PlaceOf(files.Input, "day 1/clip.MOV")},
	}
	for upload, want := range map[string]string{"image_upload": placeholderName, "video_upload": "day 1/clip.MOV", "audio_upload": "voice.wav"} {
		if got, advice := substituteFor("", upload, own); got != want || advice != "" {
			t.Errorf("%s: got %q and %q, want %q", upload, got, advice, want)
		}
	}
	if _, advice := substituteFor("", "video_upload", own[:2]); !strings.Contains(advice, "it needs a video") {
		t.Errorf("without a video: got %q", advice)
	}
	if _, advice := substituteFor("pose.mp4", "video_upload", own); !strings.Contains(advice, `"pose.mp4"`) {
		t.Errorf("for a named video: got %q", advice)
	}
}
