package render

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// BenchmarkCPUAgainstPlainFFmpeg renders three two-second shots of 1080p BT.709 video with sound.
func BenchmarkCPUAgainstPlainFFmpeg(b *testing.B) {
	const shots, frames = 3, 48
	dir := b.TempDir()
	var contents [][]byte
	var plain []string
	for i := range shots {
		path := filepath.Join(dir, fmt.Sprint(i, ".mp4"))
		source := fmt.Sprintf("-f lavfi -i testsrc2=s=1920x1080:r=24,noise=alls=6:allf=t:all_seed=%d -f lavfi -i sine=r=48000 -t %d -ac 2", i, frames/24)
		mediatest.FFmpeg(b, nil, append(strings.Fields(source+" -c:v libx264 -preset veryfast -colorspace bt709"), path)...)
		content, err := os.ReadFile(path)
		handlertest.Check(b, err)
		contents, plain = append(contents, content), append(plain, "-threads", "2", "-i", path)
	}
	plain = append(plain, "-filter_complex", fmt.Sprintf("concat=n=%d:v=1:a=1", shots), "-c:a", "aac", "-b:a", fmt.Sprint(audioBitRate))

	var ours, theirs time.Duration
	for b.Loop() {
		f := newFixture(b, mediafile.Fraction{Num: 24, Den: 1}) // with nothing cached
		f.timeline.Width, f.timeline.Height = 1920, 1080
		for _, content := range contents {
			f.add("shot", content, 0, frames)
		}
		command := slices.Concat(plain, formatOf(&f.timeline).h264Options(), []string{filepath.Join(dir, "plain.mp4")})
		ours += cpuOf(b, func() { f.render() })
		theirs += cpuOf(b, func() { mediatest.FFmpeg(b, nil, command...) })
	}
	b.ReportMetric(ours.Seconds()/float64(b.N), "cpu-s/op")
	b.ReportMetric(ours.Seconds()/theirs.Seconds(), "times-ffmpeg")
}

// cpuOf returns the CPU time that this process and its children use during work.
func cpuOf(b *testing.B, work func()) time.Duration {
	used := func() (total time.Duration) {
		for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
			var usage syscall.Rusage
			handlertest.Check(b, syscall.Getrusage(who, &usage))
			total += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
		}
		return total
	}
	before := used()
	work()
	return used() - before
}
