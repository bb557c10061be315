package frames

import (
	"crypto/sha256"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// leadInLengths are in frames, in order of preference. LTX encodes 8n + 1.
var leadInLengths = []int{25, 17, 9}

const (
	maxLeadInSide = 2560 // pixels

	// ComfyUI resamples audio to this rate, and crops both of its ends to a multiple of audioBlock samples.
	audioRate  = 44_100
	audioBlock = 4096
)

// LeadIn is the part of a video that ends on one of its frames. It has no File until it is saved.
type LeadIn struct {
	stages.LeadIn
	source lineage.Take
	clip   *clip
	last   int64   // the frame of clip on which it ends
	offset float64 // of its start in clip, in seconds
}

// FindLeadIn returns the lead-in at a frame rate for a frame of a video, or for an upload that was extracted from one.
// It returns nil for any other image, for a cropped or very early frame, and if the video is gone.
func (s *Service) FindLeadIn(c *web.Call, r Request, fps float64) (*LeadIn, error) {
	var record lineage.Record
	var extracted bool
	if f, ok := s.Media.UserFile(c.User, r.Upload); ok {
		s.Tables.Files(func(t *files.Table) { record, extracted = lineage.RecordOf(t, c.User, f.Ref) })
	}
	if extracted && r.Frame == nil {
		r = Request{Take: record.Take, Upload: record.Upload, Frame: &record.Frame}
	} else {
		record = lineage.Record{}
	}
	if r.Frame == nil || r.Crop != nil || record.Cropped {
		return nil, nil
	}
	source, err := s.source(c, r)
	switch {
	case cluster.CodeOf(err) == cluster.NotFound:
		return nil, nil
	case err != nil:
		return nil, err
	case record.UploadRef != "" && source.Files[0].Ref != record.UploadRef: // It was replaced.
		return nil, nil
	}
	return s.leadInOf(c, source, *r.Frame, fps)
}

func (s *Service) leadInOf(c *web.Call, source lineage.Take, frame int64, fps float64) (*LeadIn, error) {
	video, err := s.inspect(c.Life, c.User, source.Files[0])
	if err != nil {
		return nil, s.explain(err)
	}
	if frame == Last {
		frame = video.Frames - 1
	}
	if video.Kind != mediafile.KindVideo || frame >= video.Frames || fps < 1 {
		return nil, nil
	}
	for _, count := range leadInLengths {
		// The middle of its last frame is the middle of the chosen one, whatever their rates.
		if offset := (float64(frame)+0.5)/video.Rate.Float() - (float64(count)-0.5)/fps; offset > -0.25/fps {
			lead := stages.LeadIn{Frames: count, FPS: fps, Sound: len(video.probed.Audio) > 0}
			return &LeadIn{lead, source, video, frame, offset}, nil
		}
	}
	return nil, nil
}

// SaveLeadIn adds a lead-in to the caller's uploads, unless it is already there, and sets its File.
func (s *Service) SaveLeadIn(c *web.Call, lead *LeadIn) error {
	if !s.Quotas.Of(c.User).Log(logBytes) {
		return quota.ErrTooMany
	}
	f, err := s.saveLeadIn(c, lead)
	lead.File = f.Place.Path()
	if cluster.CodeOf(err) == cluster.Quota { // Its message speaks of an upload.
		return cluster.Errorf(cluster.Quota, "Couldn't save a working file with the motion and sound that this shot continues. %s", cluster.MessageOf(err))
	}
	return err
}

func (s *Service) saveLeadIn(c *web.Call, lead *LeadIn) (files.File, error) {
	record := lineage.Record{Frame: lead.last, Millis: lead.clip.millisAt(lead.last)}
	stem := describeSource(&record, lead.source, false)
	movie, err := s.encodeLeadIn(c, lead, record)
	if err != nil {
		return files.File{}, s.explain(err)
	}
	return s.store(c, fmt.Sprintf("%s up to frame %d.mov", stem, lead.last+1), movie, record)
}

// encodeLeadIn always gives the same bytes for the same lead-in, so that repeated jobs are recognised.
func (s *Service) encodeLeadIn(c *web.Call, lead *LeadIn, record lineage.Record) ([]byte, error) {
	width, height := lead.clip.DisplaySize()
	rate := mediafile.Fraction{Num: int64(math.Round(lead.FPS * 1000)), Den: 1000}
	out := Output{Rate: rate, Width: min(width, maxLeadInSide), Height: min(height, maxLeadInSide)}
	picture, err := s.rangeAt(c.Life, c.User, lead.clip, lead.offset, out)
	if err != nil {
		return nil, err
	}
	// ComfyUI reads BT.601 correctly, whether or not its version follows colour tags.
	graph := fmt.Sprintf("[0:v:0]%s,tpad=stop=-1:stop_mode=clone,trim=end_frame=%d,%s[v]", strings.Join(picture.Video, ","), lead.Frames,
		"scale=in_color_matrix=bt709:out_color_matrix=bt601:out_range=tv:flags=bicubic+accurate_rnd+full_chroma_int,format=yuv420p")
	options := []string{"-map", "[v]"}
	if lead.Sound {
		_, mix, err := s.Audio(c.Life, c.User, lead.source.Files[0], lead.offset)
		if err != nil {
			return nil, err
		}
		samples := int(math.Round(float64(lead.Frames) / lead.FPS * audioRate))
		padded := (samples + audioBlock - 1) / audioBlock * audioBlock
		graph += fmt.Sprintf(";%s,aresample=%d,atrim=end_sample=%d,apad=whole_len=%d[a]", mix, audioRate, samples, padded)
		options = append(options, "-map", "[a]", "-c:a", "pcm_s16le")
	}
	return s.Runner.Extract(c.Life, c.User, picture.Input, append(options,
		"-filter_complex", graph, "-filter_complex_threads", "1", "-r", strconv.FormatFloat(rate.Float(), 'f', 3, 64),
		"-c:v", "libx264", "-threads", "2", "-preset", "veryfast", "-crf", "10", "-bf", "0", "-colorspace", "smpte170m", "-color_range", "tv",
		// Records are found by content, so equal clips from different sources must not be equal files.
		"-map_metadata", "-1", "-map_chapters", "-1", "-metadata", fmt.Sprintf("comment=%x", sha256.Sum256([]byte(record.Identity()))), "-f", "mov")...)
}
