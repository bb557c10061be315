package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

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
		graph = strings.Join(slices.Concat([]string{graph}, effects, []string{limitAndTrim(samples)}), ",")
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
