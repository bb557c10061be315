package main

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestNewFFmpegIsNotRunWithoutVersion8(t *testing.T) {
	old := t.TempDir()
	for _, name := range []string{"ffmpeg", "ffprobe"} {
		if err := os.WriteFile(filepath.Join(old, name), []byte("#!/bin/sh\necho 'libavformat    61.  7.100 / 61.  7.100'\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for name, dir := range map[string]string{"no folder": "", "an empty folder": t.TempDir(), "ffmpeg 7": old} {
		t.Setenv(newFFmpegVariable, dir)
		if err := newFFmpeg(&job{}); !errors.Is(err, errNotRun) {
			t.Errorf("with %s, got %v", name, err)
		}
	}
}

func TestMediaTestsAreFound(t *testing.T) {
	tests, err := findMediaTests("../..")
	if err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]bool{
		"roles/gpu/proxies": true, "roles/gateway/internal/films/render": true, "roles/gateway/internal/comfyui/vhs": true, "roles/queue": false, "deploy/test/browser": false,
	} {
		if slices.ContainsFunc(tests, func(test taggedTest) bool { return test.dir == dir }) != want {
			t.Errorf("%s has media tests: %t", dir, !want)
		}
	}
}
