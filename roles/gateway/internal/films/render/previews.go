package render

import (
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// A light preview is a proxy of a heavy video, for a slow link. Only the parameter "light" serves one.
const (
	previewVariant      = "light"
	heavyBitRate        = 2_000_000
	minHeavyBytes       = 250_000
	previewBitRate      = 1_250_000 // The audio and the encoder's buffer bring it to about 1.5 Mbit/s.
	previewAudioBitRate = 96_000
	previewShortSide    = 540
	newTakeInterval     = 2 * time.Second
)

// previewStatus reaches classmates, so it says nothing of the owner's other work.
type previewStatus struct {
	State   string `json:"state"` // empty if there can be no preview
	ID      string `json:"id,omitempty"`
	BitRate int64  `json:"bit_rate,omitempty"` // of the original
}

// ServePreview answers light=status, which queues a missing preview, and light=ID. Each encoding has its own ID,
// so that a player never mixes ranges of two. The caller checks who may see the file.
func (s *Service) ServePreview(c *web.Call, owner cluster.User, f files.File, cacheControl string) {
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	now, p, err := s.proxyOf(c, owner, f, previewVariant, s.planPreview)
	out := previewStatus{State: now.State, BitRate: p.sourceBitRate}
	if now.State == done {
		out.ID = p.job.id
	}
	switch asked := string(c.QueryArgs().Peek(previewVariant)); {
	case errors.Is(err, errNoProxy):
		c.Fail(err)
	case asked == "status":
		c.Answer(out)
	case now.State == done && asked == out.ID:
		p.serve(c, cacheControl)
	default:
		c.Empty(fasthttp.StatusNotFound)
	}
}

// planPreview returns nil if a file needs no preview, or can't have one.
func (s *Service) planPreview(ctx context.Context, owner cluster.User, f files.File) (*proxy, error) {
	if f.Size <= minHeavyBytes || ffmpeg.Available() != nil {
		return nil, nil
	}
	d, err := s.cfg.Frames.Media.Describe(ctx, f)
	if err != nil || d.Kind != mediafile.KindVideo || d.Frames == 0 || d.Seconds > MaxMinutes*60 || float64(8*f.Size) <= heavyBitRate*d.Seconds {
		return nil, err
	}
	if !s.hasSpareDisk(owner) {
		return nil, nil
	}
	p, err := s.planCopy(ctx, owner, f, true)
	if err == nil {
		p.sourceBitRate = int64(float64(8*f.Size) / d.Seconds)
	}
	return p, err
}

// hasSpareDisk asks for more than a small upload, which may use the space that is kept for results.
func (s *Service) hasSpareDisk(owner cluster.User) bool {
	return s.cfg.Quotas.Of(owner).SpaceFor(quota.Upload{Bytes: quota.SmallUpload + 1, Document: true}) == nil
}

// maintainPreviews follows new results and the free disk space, until ctx ends.
func (s *Service) maintainPreviews(ctx context.Context) {
	for since, tick, sweep := s.cfg.Now().UnixMilli(), time.Tick(newTakeInterval), time.Tick(sweepInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-sweep:
			s.releasePreviews()
		case <-tick:
			since = s.previewTakesAfter(ctx, max(since, s.cfg.Now().Add(-sweepInterval).UnixMilli()))
		}
	}
}

func (s *Service) previewsByOwner() map[cluster.User][]proxyKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := map[cluster.User][]proxyKey{}
	for key := range s.proxies {
		if key.variant == previewVariant {
			keys[key.user] = append(keys[key.user], key)
		}
	}
	return keys
}

// releasePreviews gives their space back once the disk guard would refuse another.
func (s *Service) releasePreviews() {
	for owner, keys := range s.previewsByOwner() {
		if s.hasSpareDisk(owner) {
			continue
		}
		s.mu.Lock()
		for _, key := range keys {
			if s.proxies[key] != nil {
				s.dropProxy(key)
			}
		}
		s.mu.Unlock()
	}
}

// previewTakesAfter queues previews for those who have needed one from this gateway. It returns the newest video's time.
func (s *Service) previewTakesAfter(ctx context.Context, since int64) (newest int64) {
	newest = since
	for owner := range s.previewsByOwner() {
		var found []files.File
		s.cfg.Tables.Files(func(t *files.Table) {
			t.Results(owner, func(f *files.File) {
				if f.Created > since && takes.KindOf(f.Place.Name) == "film" {
					found, newest = append(found, *f), max(newest, f.Created)
				}
			})
		})
		for _, f := range found {
			_, _, _ = s.proxyOf(ctx, owner, f, previewVariant, s.planPreview) // A page asks again when it needs one.
		}
	}
	return newest
}
