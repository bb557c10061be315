package render

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
)

// mixSoundtrack decodes the soundtrack, if there is one, and returns the options that add it to the clips' audio.
func (e *encoder) mixSoundtrack(ctx context.Context) (options []string, err error) {
	s := e.Soundtrack
	if s == nil || s.Gap {
		return nil, nil
	}
	file, err := e.workspace.Create(soundtrackName)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if err := (&boundedWriter{to: file, left: e.sampleAt(s.Start) * bytesPerSample}).fill(); err != nil {
		return nil, err
	}
	samples := e.sampleAt(s.Length)
	filters := fmt.Sprintf("aresample=%d,atrim=start_sample=%d,asetpts=N/SR/TB,atrim=end_sample=%d,volume=%.2fdB", sampleRate, e.sampleAt(s.In), samples, s.Level)
	if s.FadeIn > 0 {
		filters += fmt.Sprintf(",afade=t=in:ss=0:ns=%d", e.sampleAt(s.FadeIn))
	}
	if fade := e.sampleAt(s.FadeOut); fade > 0 {
		filters += fmt.Sprintf(",afade=t=out:ss=%d:ns=%d", samples-fade, fade)
	}
	in := ffmpeg.Input{Files: []cluster.Ref{s.File.Ref}, Ext: strings.ToLower(path.Ext(s.File.Place.Name))}
	switch format := s.Description.Format; format { // The content outranks a wrong name.
	case "wav", "flac", "ogg", "mp4":
		in.Ext = "." + format
	}
	out := &boundedWriter{to: file, left: samples * bytesPerSample}
	if err := e.workspace.Run(ctx, &in, []string{"-nostdin", "-map", "0:a:0", "-af", filters, "-ac", "2", "-f", "s16le", "pipe:1"}, out); err != nil {
		return nil, errors.Join(err, cluster.Errorf(cluster.Invalid, "Couldn't render the soundtrack. The file may be corrupt. Try a WAV or MP3 file."))
	}
	mix := "[1:a][2:a]amix=inputs=2:duration=first:normalize=0[mix]"
	return append(pcmInput(soundtrackName), "-filter_complex", mix, "-map", "0:v", "-map", "[mix]"), out.fill()
}
