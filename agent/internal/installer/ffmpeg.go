package installer

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// ffmpegTimeout allows for about 100 MB of packages, and for another package manager to finish.
const ffmpegTimeout = 15 * time.Minute

// provideFFmpeg installs ffmpeg on a gateway or GPU machine that lacks it. The workshop runs without
// it and finds it without a restart, so the service is started first and a failure is only reported.
func (in *Installer) provideFFmpeg(ctx context.Context, cfg *config.Config, install func(context.Context) error) {
	if !cfg.Has(cluster.Gateway) && !cfg.Has(cluster.GPU) || in.hasFFmpeg(ctx) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ffmpegTimeout)
	defer cancel()
	in.say("The service is running. Installing ffmpeg, which can take a few minutes.")
	if err := install(ctx); err != nil {
		in.say("Note: could not install ffmpeg: %v\nWithout it, participants can't continue from a frame or render a cut. %s", err, cure.InstallFFmpeg.Say())
	}
}

func (in *Installer) hasFFmpeg(ctx context.Context) bool {
	return !slices.ContainsFunc([]string{"ffmpeg", "ffprobe"}, func(program string) bool {
		_, err := in.System.Command(ctx, program, "-version")
		return err != nil
	})
}

func (in *Installer) installWithApt(ctx context.Context) error {
	// One broken package source fails the update, but the others may still have ffmpeg.
	_, updateErr := in.System.Command(ctx, "apt-get", "-q", "update")
	_, err := in.System.Command(ctx, "env", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1",
		"apt-get", "-qy", "-o", "DPkg::Lock::Timeout=300", "--no-install-recommends", "--no-remove", "install", "ffmpeg")
	if err != nil {
		return errors.Join(updateErr, err)
	}
	return nil
}

func (in *Installer) installWithHomebrew(ctx context.Context) error {
	_, err := in.System.Command(ctx, "brew", "install", "ffmpeg")
	return err
}
