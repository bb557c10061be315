package carry

import (
	"errors"
	"fmt"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// cameraTimecode returns the timecode that an uploaded MP4 keeps outside a timecode track, as Sony's cameras
// do, or "". Removing the file's metadata removes it too. Exports work without ffprobe, but can't report it then.
func (k *Carrier) cameraTimecode(c *web.Call, clip *cut.Clip) (string, error) {
	d := &clip.Description
	if k.cfg.Prober == nil || clip.Upload == "" || d.Kind != mediafile.KindVideo || d.Format != "mp4" || d.Timecode.Base > 0 {
		return "", nil
	}
	report, err := k.cfg.Prober.Probe(c.Life, c.User, ffmpeg.Input{Files: []cluster.Ref{clip.File.Ref}, Ext: ".mp4"}, d.Kind)
	if errors.Is(err, ffmpeg.ErrUnavailable) || errors.Is(err, mediafile.ErrUnreadable) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	return report.Timecode, nil
}

// useCameraTimecodes makes a timeline count from the cameras' timecodes in the files that keep them.
func (k *Carrier) useCameraTimecodes(c *web.Call, t *timeline) error {
	for i := range t.events {
		clip := &t.events[i].Clip
		timecode, err := k.cameraTimecode(c, clip)
		if err != nil {
			return cut.ErrUnreadable(clip.Label())
		}
		if timecode != "" && t.events[i].removedTimecode == "" {
			clip.Description.Timecode = mediafile.ParseTimecode(timecode, clip.Description.Rate)
		}
	}
	return nil
}

const fillNote = "Render cut crops shots that nearly fit the frame. To match it, set them to fill the frame in your editor."

// footageNotes tell the editor what neither timeline carries of a clip. removedTimecode may be "".
func footageNotes(clip *cut.Clip, removedTimecode string) (notes []string) {
	if removedTimecode != "" {
		notes = append(notes, fmt.Sprintf("The camera's timecode was removed with the file's metadata. The original starts at %s.", removedTimecode))
	}
	d := &clip.Description
	if d.Kind == mediafile.KindVideo && (d.Variable || !isUsualRate(d.Rate)) {
		notes = append(notes, fmt.Sprintf("The file's frame rate is variable or unusual, at %.3f fps on average. Compare your editor's cuts with Render cut.", d.Rate.Float()))
	}
	switch {
	case clip.Muted:
	case d.AudioTracks > 1:
		notes = append(notes, fmt.Sprintf("The file has %d audio tracks. Render cut mixes them, but your editor may play only the first.", d.AudioTracks))
	case d.Audio.Channels > 2:
		notes = append(notes, fmt.Sprintf("The file has %d audio channels. Render cut mixes them, but your editor may play only two.", d.Audio.Channels))
	}
	return notes
}

// isUsualRate reports whether a rate is a whole or half number, or an NTSC one. Editors replace other rates with a nominal one.
func isUsualRate(rate mediafile.Fraction) bool {
	return rate.Den <= 2 || rate.Den == 1001 && rate.Num%3000 == 0
}
