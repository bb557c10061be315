package render

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

const (
	waveformVariant = "waveform"
	peaksPerSecond  = 25
)

type waveformStatus struct {
	status
	Peaks          []byte `json:"peaks,omitempty"` // 255 is full scale
	PeaksPerSecond int    `json:"peaks_per_second"`
}

// serveWaveform answers with an audio file's waveform, or queues it. The state is empty if there can be none.
func (s *Service) serveWaveform(c *web.Call, f files.File) {
	now, p, err := s.proxyOf(c, c.User, f, waveformVariant, s.planWaveform)
	if errors.Is(err, errNoProxy) {
		c.Fail(err)
		return
	} else if err != nil {
		now = status{State: failed, Error: s.explain(&job{proxy: true}, err)}
	}
	now.MaxMinutes = maxProxyMinutes
	c.Answer(waveformStatus{now, p.peaks, peaksPerSecond})
}

// planWaveform returns nil unless the file is audio. It measures the samples that a render would use.
func (s *Service) planWaveform(ctx context.Context, user cluster.User, f files.File) (*proxy, error) {
	d, err := s.cfg.Frames.Media.Describe(ctx, f)
	if err != nil || d.Kind != mediafile.KindAudio || d.Audio.Seconds <= 0 || ffmpeg.Available() != nil {
		return nil, err
	}
	rate := mediafile.Fraction{Num: peaksPerSecond, Den: 1}
	length := min(d.Audio.Seconds, maxProxyMinutes*60)
	sound := cut.Clip{File: f, Description: d, Rate: rate, Length: int64(math.Ceil(length * peaksPerSecond))}
	p := &proxy{job: s.newJob(ctx, user, &cut.Timeline{Rate: rate, Clips: []cut.Clip{sound}}), place: f.Place}
	e := p.job.encoder
	p.job.proxy = true
	p.job.steps = []step{{cost: startCost + audioCost*length, frames: sound.Length, run: func(ctx context.Context) error {
		if err := e.open(); err != nil {
			return err
		}
		var meter peakMeter
		if err := e.encodeAudio(ctx, &sound, &meter); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		p.peaks, p.size = meter.peaks, int64(len(meter.peaks))
		s.evictProxies(p)
		return nil
	}}}
	return p, nil
}

// peakMeter reduces PCM to the loudest sample of each interval.
type peakMeter struct {
	peaks   []byte
	pending []byte // less than one interval
}

func (m *peakMeter) Write(pcm []byte) (int, error) {
	const interval = sampleRate / peaksPerSecond * bytesPerSample
	for m.pending = append(m.pending, pcm...); len(m.pending) >= interval; m.pending = m.pending[interval:] {
		loudest := 0
		for i := 0; i < interval; i += 2 {
			sample := int(int16(binary.LittleEndian.Uint16(m.pending[i:])))
			loudest = max(loudest, sample, -sample)
		}
		m.peaks = append(m.peaks, byte(min(loudest>>7, math.MaxUint8)))
	}
	return len(pcm), nil
}
