package gpus

import "testing"

func TestFFmpegAdviceMatchesTheSystem(t *testing.T) {
	for goos, want := range map[string]string{"darwin": "brew install ffmpeg", "linux": "apt-get install ffmpeg"} {
		if got := ffmpegInstallCommand(goos); got != want {
			t.Errorf("%s: got %q, want %q", goos, got, want)
		}
	}
}
