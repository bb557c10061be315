package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

const (
	edgeFade = sampleRate / 200 // samples; too short to hear as a fade
	// maxDrift is how far continuous audio may get from its pictures, in seconds. A clip at another rate is rounded to whole frames.
	maxDrift = 0.045
)

// continuousSounds returns the audio that ends with each clip. It is nil if the next clip continues the same
// file, so that both are decoded together, without a join.
func (e *encoder) continuousSounds() []*cut.Clip {
	sounds := make([]*cut.Clip, len(e.Clips))
	for i := range e.Clips {
		sound := e.Clips[i]
		if i > 0 && e.continues(sounds[i-1], &sound) {
			earlier := sounds[i-1]
			sound.In, sound.Start, sound.Length = earlier.In, earlier.Start, earlier.Length+sound.Length
			sounds[i-1] = nil
		}
		sounds[i] = &sound
	}
	return sounds
}

func (e *encoder) continues(earlier, next *cut.Clip) bool {
	drift := float64(earlier.Out-earlier.In)/earlier.Rate.Float() - float64(earlier.Length)/e.Rate.Float()
	return next.File.Ref == earlier.File.Ref && next.In == earlier.Out && next.Muted == earlier.Muted && math.Abs(drift) <= maxDrift
}

// edgeFades returns the filters that keep a clip's audio from starting or stopping with a click.
func edgeFades(clip *cut.Clip, samples int64) (filters []string) {
	if clip.Start > 0 || clip.In > 0 {
		filters = append(filters, fmt.Sprintf("afade=t=in:ss=0:ns=%d", edgeFade))
	}
	return append(filters, fmt.Sprintf("afade=t=out:ss=%d:ns=%d", max(0, samples-edgeFade), edgeFade))
}

// encodeAudio writes a whole clip's PCM, after any effects, which are ffmpeg filters.
func (e *encoder) encodeAudio(ctx context.Context, clip *cut.Clip, out io.Writer, effects ...string) error {
	samples := e.sampleAt(clip.Start+clip.Length) - e.sampleAt(clip.Start)
	sound := &boundedWriter{to: out, left: samples * bytesPerSample}
	if d := &clip.Description; clip.Gap || clip.Muted || clip.Still || d.Frames > 0 && d.Audio.Channels == 0 {
		return sound.fill()
	}
	in, graph, err := e.frames.Audio(ctx, e.user, clip.File, float64(clip.In)/clip.Rate.Float())
	if err != nil {
		return err
	}
	if graph != "" {
		graph = strings.Join(slices.Concat([]string{graph}, effects, edgeFades(clip, samples), []string{limitAndTrim(samples)}), ",")
		options := []string{"-nostdin", "-filter_complex", graph, "-filter_complex_threads", "1", "-f", "s16le", "pipe:1"}
		if clip.Description.AudioTracks > 1 { // A corrupt track must not silence the others.
			options = slices.Insert(options, 0, "-max_error_rate", "1")
		}
		if err := e.workspace.Run(ctx, &in, options, sound); err != nil {
			return err
		}
	}
	return sound.fill()
}

func limitAndTrim(samples int64) string {
	return fmt.Sprintf("%s,atrim=end_sample=%d", mediafile.Limiter, samples)
}

// mixSoundtrack encodes the soundtrack, if there is one, and returns the options that add it to the clips' audio.
func (e *encoder) mixSoundtrack(ctx context.Context) (options []string, err error) {
	s := e.Soundtrack
	if s == nil || s.Gap {
		return nil, nil
	}
	effects := []string{fmt.Sprintf("volume=%.2fdB", s.Level)}
	if s.FadeIn > 0 {
		effects = append(effects, fmt.Sprintf("afade=t=in:ss=0:ns=%d", e.sampleAt(s.FadeIn)))
	}
	if fade := e.sampleAt(s.FadeOut); fade > 0 {
		effects = append(effects, fmt.Sprintf("afade=t=out:ss=%d:ns=%d", e.sampleAt(s.Length)-fade, fade))
	}
	file, err := e.workspace.Create(soundtrackName)
	if err != nil {
		return nil, err
	}
	// The part of the file before the offset reads as silence.
	err = e.encodeAudio(ctx, &s.Clip, io.NewOffsetWriter(file, e.sampleAt(s.Start)*bytesPerSample), effects...)
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, &clipError{name: "the soundtrack", err: err}
	}
	mix := "[1:a]apad[clips];[2:a]apad[music];[clips][music]amix=normalize=0," + limitAndTrim(e.sampleAt(e.Frames())) + "[mix]"
	return append(pcmInput(soundtrackName), "-filter_complex", mix, "-map", "0:v", "-map", "[mix]"), nil
}
