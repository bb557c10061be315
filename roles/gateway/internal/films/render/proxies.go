package render

import (
	"context"
	"errors"
	"io"
	"math"
	"os"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Limits of the proxies of uploads.
const (
	maxProxyMinutes               = 30
	proxyLongSide, proxyShortSide = 1280, 720
	proxyBitRate                  = 2_500_000
	maxQueuedProxies              = 8       // of one participant; others wait outside the queue
	maxProxyBytes                 = 2 << 30 // of all that are kept
	maxProxies                    = 500     // each is an open file
	sweepInterval                 = time.Minute
)

var errNoProxy = cluster.Errorf(cluster.Unavailable, "This file's proxy isn't ready. Try again in a minute.")

type proxyKey struct {
	user    cluster.User
	content cluster.Ref
	variant string // "" for the copy that every browser plays
}

// proxy is a copy of an upload that every browser plays, with the frames that a render would use.
// It is a cache entry: its file is open but deleted, so it never outlives the process.
type proxy struct {
	job   *job
	place files.Place
	used  time.Time
	file  *os.File // nil until it is done
	peaks []byte   // of a waveform, which has no file
	size  int64

	sourceBitRate int64 // of a preview's original
}

// ServeProxy is GET /view for an upload. With proxy=status it answers with the progress, and an empty
// state if browsers can play the original. Otherwise it serves the proxy. Both queue one that is missing.
func (s *Service) ServeProxy(c *web.Call, f files.File) {
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	if len(c.QueryArgs().Peek("proxy")) == 0 {
		s.ServePreview(c, c.User, f, "private, no-cache")
		return
	}
	if string(c.QueryArgs().Peek("proxy")) == waveformVariant {
		s.serveWaveform(c, f)
		return
	}
	now, p, err := s.proxyOf(c, c.User, f, "", s.planProxy)
	switch {
	case string(c.QueryArgs().Peek("proxy")) == "status" && !errors.Is(err, errNoProxy):
		if err != nil {
			now = status{State: failed, Error: s.explain(&job{proxy: true}, err)}
		}
		now.MaxMinutes = maxProxyMinutes
		c.Answer(now)
	case !errors.Is(err, errNoProxy) && (now.State == "" || now.State == failed):
		c.Empty(fasthttp.StatusNotFound)
	case now.State != done:
		c.Fail(errNoProxy)
	default:
		p.serve(c, "private, no-cache")
	}
}

func (p *proxy) serve(c *web.Call, cacheControl string) {
	c.SetContentType("video/mp4")
	c.Response.Header.Set(fasthttp.HeaderCacheControl, cacheControl)
	if start, end, ok := c.Part(p.job.id, p.size); ok {
		c.SetBodyStream(io.NewSectionReader(p.file, start, end-start+1), int(end-start+1))
	}
}

// proxyOf returns the status of an upload's proxy and a copy of its entry, and queues it if it is needed.
func (s *Service) proxyOf(ctx context.Context, user cluster.User, f files.File, variant string, plan func(context.Context, cluster.User, files.File) (*proxy, error)) (status, proxy, error) {
	key := proxyKey{user, f.Ref, variant}
	s.mu.Lock()
	known := s.proxies[key] != nil
	s.mu.Unlock()
	var p *proxy
	if !known {
		var err error
		if p, err = plan(ctx, user, f); cluster.CodeOf(err) == cluster.Unavailable || errors.Is(err, ffmpeg.ErrBusy) {
			return status{}, proxy{}, errNoProxy
		} else if p == nil {
			return status{}, proxy{}, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.proxies[key] == nil {
		if p == nil || len(s.queue.lane(p.job).jobs[user])+len(s.streamed.lane(p.job).jobs[user]) >= maxQueuedProxies {
			return status{State: waiting}, proxy{}, nil
		}
		if err := s.admit(p.job); err != nil {
			return status{}, proxy{}, err
		}
		p.job.wanted = func() bool { return s.sourceExists(key, f.Place) }
		p.job.queue.add(p.job)
		s.proxies[key] = p
	}
	p = s.proxies[key]
	if p.job.status.State != failed { // Otherwise asking would postpone the next attempt.
		p.used = s.cfg.Now()
	}
	return s.statusOf(p.job), *p, nil
}

// planProxy returns nil if an upload needs no proxy.
func (s *Service) planProxy(ctx context.Context, user cluster.User, f files.File) (*proxy, error) {
	if ffmpeg.Available() != nil {
		return nil, nil // Browsers try the original, and say so if they can't play it.
	}
	if needed, err := s.cfg.Frames.NeedsProxy(ctx, user, f); err != nil || !needed {
		return nil, err
	}
	return s.planCopy(ctx, user, f, false)
}

// planCopy plans the proxy or the light preview of a whole file.
func (s *Service) planCopy(ctx context.Context, user cluster.User, f files.File, light bool) (*proxy, error) {
	if _, err := s.cfg.Runner.CheckInputs(ctx, []cluster.Ref{f.Ref}); err != nil { // A page retries this, but not a failed job.
		return nil, err
	}
	t, err := s.proxyTimeline(ctx, f)
	if err != nil {
		return nil, err
	}
	if seconds(t) > maxProxyMinutes*60 {
		return nil, cluster.Errorf(cluster.TooLarge, "Proxies are made for clips of up to %d minutes. Upload a shorter clip, an H.264 MP4 or an MP3.", maxProxyMinutes)
	}
	if side := min(t.Width, t.Height); light && side > previewShortSide {
		t.Width, t.Height = t.Width*previewShortSide/side, t.Height*previewShortSide/side
	}
	p := &proxy{job: s.newJob(ctx, user, t), place: f.Place}
	e := p.job.encoder
	p.job.proxy, e.bitRate = true, min(e.bitRate, proxyBitRate)
	if p.job.light = light; light {
		e.lowPriority = true
		p.job.queue = p.job.queue.previews
		e.bitRate, e.audioBitRate = previewBitRate, previewAudioBitRate
		e.turnCost /= 3 // A render may have to wait for one turn.
	}
	// A proxy needs disk space like an upload, but doesn't count towards its owner's storage limit.
	own := s.cfg.Quotas.Of(user)
	if err := own.SpaceFor(quota.Upload{Bytes: e.maxBytes(), Copied: true, Document: true}); err != nil {
		return nil, err
	}
	p.job.steps = e.steps(func(ctx context.Context) error {
		file, size, _, err := e.openMovie(ctx)
		if err != nil {
			return err
		}
		if err := own.SpaceFor(quota.Upload{Bytes: size, Written: size, Document: true}); err != nil {
			return errors.Join(err, file.Close())
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if !p.job.queued() {
			return errors.Join(context.Canceled, file.Close())
		}
		p.file, p.size, p.used = file, size, s.cfg.Now()
		s.evictProxies(p)
		return nil
	})
	return p, nil
}

// proxyTimeline returns a cut of one whole upload. Audio plays under a tiny black picture.
func (s *Service) proxyTimeline(ctx context.Context, f files.File) (*cut.Timeline, error) {
	d, err := s.cfg.Frames.Media.Describe(ctx, f)
	if err != nil {
		return nil, err
	}
	if d.Kind == mediafile.KindAudio {
		rate := mediafile.Fraction{Num: 10, Den: 1}
		sound := cut.Clip{File: f, Description: d, Rate: rate, Length: int64(math.Ceil(d.Audio.Seconds * rate.Float()))}
		if sound.Length <= 0 {
			return nil, cluster.Errorf(cluster.Invalid, "This file doesn't state its length. Upload it as a WAV or MP3 file.")
		}
		return &cut.Timeline{Rate: rate, Width: 64, Height: 64, Clips: []cut.Clip{{Gap: true, Length: sound.Length}}, Soundtrack: &cut.Soundtrack{Clip: sound}}, nil
	}
	clip, err := s.cfg.Cuts.WholeClip(ctx, f)
	clip.Length = clip.Out
	width, height := d.DisplaySize()
	scale := min(1, proxyLongSide/float64(max(width, height)), proxyShortSide/float64(min(width, height)))
	return &cut.Timeline{Rate: clip.Rate, Width: int(math.Round(float64(width) * scale)), Height: int(math.Round(float64(height) * scale)), Clips: []cut.Clip{clip}}, err
}

func (s *Service) sourceExists(key proxyKey, place files.Place) bool {
	f, ok := s.cfg.Frames.Media.UserFile(key.user, place.Path()+" ["+string(place.Area)+"]")
	return ok && f.Ref == key.content
}

// evictProxies drops the least recently used proxies that are over the limits, which previews have separately. It requires the lock.
func (s *Service) evictProxies(keep *proxy) {
	var keys []proxyKey
	for key, p := range s.proxies {
		if p.size > 0 && p != keep && p.job.light == keep.job.light {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b proxyKey) int { return s.proxies[b].used.Compare(s.proxies[a].used) })
	total := keep.size
	for i, key := range keys {
		if total += s.proxies[key].size; total > maxProxyBytes || i+1 >= maxProxies {
			s.dropProxy(key)
		}
	}
}

// dropProxy requires the lock.
func (s *Service) dropProxy(key proxyKey) {
	p := s.proxies[key]
	delete(s.proxies, key)
	s.fail(p.job, "")
	if p.file != nil {
		_ = p.file.Close() // It was only read.
	}
}

// sweepProxies drops the proxies of deleted uploads, and forgets failures, so that they can be tried again.
func (s *Service) sweepProxies() {
	s.mu.Lock()
	places := make(map[proxyKey]files.Place, len(s.proxies))
	for key, p := range s.proxies {
		if places[key] = p.place; p.job.status.State == failed && s.cfg.Now().Sub(p.used) >= sweepInterval {
			s.dropProxy(key)
		}
	}
	s.mu.Unlock()
	for key, place := range places {
		if s.sourceExists(key, place) {
			continue
		}
		s.mu.Lock()
		if s.proxies[key] != nil {
			s.dropProxy(key)
		}
		s.mu.Unlock()
	}
}
