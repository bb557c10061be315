// Package frames saves one frame of a take or an upload as a new upload, from which the next shot
// can start, and likewise the lead-in that ends on it.
package frames

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// MaxRequest is the size limit of a request, in bytes.
const MaxRequest = 8 << 10

const (
	maxStemBytes = 150 // of an upload's name within its frame's name
	logBytes     = 600 // about what a frame and its record add to the log
)

// Takes finds one of the caller's takes. It is a *takes.Desk.
type Takes interface {
	Source(c *web.Call, id string) (lineage.Take, error)
}

// Service extracts frames. Only Extract needs System and Takes.
type Service struct {
	*system.System
	Takes  Takes
	Media  *media.Store
	Runner *ffmpeg.Runner
}

// Request names a frame. It is the body of Extract.
type Request struct {
	Take   string `json:"take"`
	Upload string `json:"upload"`
	Frame  *int64 `json:"frame"`
	Crop   *crop  `json:"crop"`
}

type response struct {
	Value     string `json:"value"`
	Label     string `json:"label"`
	Thumbnail string `json:"thumbnail"` // relative to the participant pages
}

// Extract is POST /workshop/frames.
func (s *Service) Extract(c *web.Call) {
	var r Request
	if !c.Read(&r) {
		return
	}
	out, err := s.handle(c, r)
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(out)
}

func (s *Service) handle(c *web.Call, r Request) (response, error) {
	if r.Frame == nil || *r.Frame < Last || (r.Take == "") == (r.Upload == "") {
		return response{}, cluster.Errorf(cluster.Invalid, "Specify either a take or an upload, and a frame number from 0, or -1 for the last frame.")
	}
	if r.Crop != nil && !r.Crop.valid() {
		return response{}, cluster.Errorf(cluster.Invalid, "The crop must be inside the image. Specify its x, y, width and height as fractions from 0 to 1.")
	}
	source, err := s.source(c, r)
	if err != nil {
		return response{}, err
	}
	if !s.Quotas.Of(c.User).Log(logBytes) {
		return response{}, quota.ErrTooMany
	}
	f, record, err := s.save(c, source, *r.Frame, r.Crop)
	if err != nil {
		return response{}, err
	}
	view := url.Values{"type": {string(files.Input)}, "subfolder": {f.Place.Subfolder}, "filename": {f.Place.Name}, "small": {"400"}, "v": {media.ThumbnailVersion(c.User, &f)}}
	return response{Value: f.Place.Path(), Label: fmt.Sprintf("Frame %d of %s", record.Frame+1, source.Label), Thumbnail: "../view?" + view.Encode()}, nil
}

// Save adds a frame of a take to a user's uploads, as Extract does, but outside a request. Unless like is zero, it
// adds such a lead-in instead.
func (s *Service) Save(ctx context.Context, user cluster.User, source lineage.Take, frame int64, like stages.LeadIn) (files.File, error) {
	c := &web.Call{Life: ctx, User: user}
	if like.Frames == 0 {
		f, _, err := s.save(c, source, frame, nil)
		return f, err
	}
	lead, err := s.leadInOf(c, source, frame, like.FPS)
	if err != nil {
		return files.File{}, err
	}
	if lead == nil || lead.Frames != like.Frames || like.Sound && !lead.Sound {
		return files.File{}, cluster.Errorf(cluster.Conflict, "It lacks the frames or the audio that its draft had.")
	}
	return s.saveLeadIn(c, lead)
}

// save uses c only as a context and for its user.
func (s *Service) save(c *web.Call, source lineage.Take, frame int64, area *crop) (f files.File, _ lineage.Record, _ error) {
	image, record, err := s.frameOf(c, source.Files, frame, area)
	if errors.Is(err, ErrTruncated) {
		return f, record, cluster.Errorf(cluster.Invalid, "Couldn't extract this frame of %s. %v", source.Label, err)
	} else if err != nil {
		return f, record, s.explain(err)
	}
	stem := describeSource(&record, source, area != nil)
	f, err = s.store(c, fmt.Sprintf("%s frame %d.png", stem, record.Frame+1), withIdentity(image, record), record)
	return f, record, err
}

// describeSource completes a frame's record, and returns the start of its file's name.
func describeSource(record *lineage.Record, source lineage.Take, cropped bool) (stem string) {
	record.Take, record.Label, record.OfFirstStage = source.ID, source.Label, source.IsFirstStage && !cropped
	record.Cropped, record.Draft, record.Shot = cropped, source.Draft, source.Shot
	first := source.Files[0]
	if source.ID == "" {
		record.Upload, record.UploadRef = first.Place.Path(), first.Ref
	}
	// The name has no shot title, because it reaches classmates who copy a shared workflow.
	stem = cluster.Clip(strings.TrimSuffix(first.Place.Name, path.Ext(first.Place.Name)), maxStemBytes)
	if source.Number > 0 {
		stem = fmt.Sprint("Take ", source.Number)
	}
	if cropped {
		stem += " cropped"
	}
	return stem
}

// source returns the take, or an upload as a take without an ID.
func (s *Service) source(c *web.Call, r Request) (lineage.Take, error) {
	if r.Take != "" {
		take, err := s.Takes.Source(c, r.Take)
		if cluster.CodeOf(err) == cluster.NotFound {
			err = cluster.Errorf(cluster.NotFound, "The take that this frame comes from was deleted. Choose another frame, or select Variations on a take that already uses this one.")
		}
		return take, err
	}
	f, ok := s.Media.UserFile(c.User, r.Upload)
	if !ok || f.Place.Area != files.Input {
		return lineage.Take{}, cluster.Errorf(cluster.NotFound, "This upload no longer exists.")
	}
	return lineage.Take{Label: f.Place.Name, Files: []files.File{f}}, nil
}

// frameOf extracts a frame of a file, or of an image sequence, and returns its number and position.
func (s *Service) frameOf(c *web.Call, all []files.File, frame int64, area *crop) (image []byte, at lineage.Record, err error) {
	count, file := int64(len(all)), all[len(all)-1]
	if frame != Last && frame < count {
		file = all[frame]
	}
	clip, err := s.inspect(c.Life, c.User, file)
	if err != nil {
		return nil, at, err
	}
	if count == 1 {
		count = max(1, clip.Frames)
	}
	if frame >= count {
		return nil, at, cluster.Errorf(cluster.Invalid, "There is no frame %d: this clip ends at frame %d.", uint64(frame)+1, count)
	}
	if at.Frame = frame; frame == Last {
		at.Frame = count - 1
	}
	if err := s.CheckComplete(c.Life, c.User, file, at.Frame+1); err != nil {
		return nil, at, err
	}
	if clip.Frames > 1 {
		at.Millis = clip.millisAt(at.Frame)
	}
	image, err = s.extractCached(c.Life, c.User, clip, frame, area)
	if err == nil && (len(image) < pngHeaderEnd || !bytes.HasPrefix(image, []byte(mediafile.PNGSignature))) {
		err = errors.New("ffmpeg's output is not a PNG")
	}
	return image, at, err
}

// millisAt returns a frame's position in the player.
func (c *clip) millisAt(frame int64) int64 {
	return int64(math.Ceil(float64(frame) * 1000 / c.Rate.Float()))
}

// explain turns a failed extraction into a message for the participant.
func (s *Service) explain(err error) error {
	var known *cluster.Error
	switch {
	case errors.Is(err, ffmpeg.ErrUnavailable):
		return cluster.Errorf(cluster.Unavailable, "Extracting a frame needs ffmpeg, which isn't available on the workshop's server. Ask your instructor to install it.")
	case errors.Is(err, ffmpeg.ErrBusy):
		return cluster.Errorf(cluster.Unavailable, "The server is busy with other videos. Try again in a moment.")
	case errors.Is(err, ffmpeg.ErrTooSlow):
		return cluster.Errorf(cluster.Unavailable, "This frame took too long to extract. Try again, or upload a shorter or smaller clip.")
	case errors.As(err, &known):
		return known
	}
	s.Logger.Debug("could not extract a frame", "err", err)
	return cluster.Errorf(cluster.Invalid, "Couldn't extract this frame. The file may be corrupt, or in an unsupported format.")
}

const pngHeaderEnd = len(mediafile.PNGSignature) + 25 // after IHDR, the first chunk

// withIdentity adds a text chunk with a digest of the frame's source. Records are found by content,
// so equal pictures from different sources must not be equal files.
func withIdentity(image []byte, r lineage.Record) []byte {
	chunk := fmt.Appendf(nil, "tEXtcomfyume_frame\x00%x", sha256.Sum256([]byte(r.Identity())))
	length := binary.BigEndian.AppendUint32(nil, uint32(len(chunk)-4))
	return slices.Concat(image[:pngHeaderEnd], length, binary.BigEndian.AppendUint32(chunk, crc32.ChecksumIEEE(chunk)), image[pngHeaderEnd:])
}

// store adds the image to the caller's uploads unless it is already there, and records its source.
func (s *Service) store(c *web.Call, name string, image []byte, record lineage.Record) (f files.File, err error) {
	f.Ref, f.Size = cluster.Ref(fmt.Sprintf("%x", sha256.Sum256(image))), int64(len(image))
	var commands []cluster.Command
	if s.Tables.Files(func(t *files.Table) { commands, err = record.Save(t, c.User, f.Ref) }); err != nil {
		return f, err
	}
	uploads := s.Media.Uploads(c.User)
	if i := slices.IndexFunc(uploads, func(u files.File) bool { return u.Ref == f.Ref }); i >= 0 {
		f.Place = uploads[i].Place
	} else if f.Place, err = s.Media.Enter(c, files.PutInput{Place: files.Place{Area: files.Input, Name: name}, Size: int64(len(image))}, bytes.NewReader(image)); err != nil {
		return f, err
	}
	for _, command := range commands {
		if _, err := web.Commit(c, s.Propose, command); err != nil {
			return f, err
		}
	}
	return f, nil
}
