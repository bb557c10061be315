package rehearsal

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"path"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/takes"
)

// placeholderName is the instructor's upload that replaces a template's missing sample image.
const placeholderName = "rehearsal-placeholder.png"

// substituteFor returns the file that a rehearsal loads in place of one that the instructor doesn't have, or
// else advice. upload is the input's upload flag. An empty video or audio input gets one of their uploads.
func substituteFor(missing, upload string, own []files.File) (name, advice string) {
	kind, noun := "film", "a video"
	switch {
	case upload == "image_upload":
		return placeholderName, ""
	case missing != "":
		return "", fmt.Sprintf("the template needs the input file %q; to rehearse it, upload a file with that name in My ComfyUI", missing)
	case upload == "audio_upload":
		kind, noun = "sound", "an audio file"
	case upload != "video_upload":
		return "", "it needs a file; choose one in the template to have it rehearsed"
	}
	for _, f := range own {
		if f.Place.Area == files.Input && takes.KindOf(f.Place.Name) == kind {
			return path.Join(f.Place.Subfolder, f.Place.Name), ""
		}
	}
	return "", "it needs " + noun + "; upload any in My ComfyUI to have it rehearsed"
}

// storePlaceholder adds the placeholder image to a user's uploads, unless they have a file of its name.
func (s *Stage) storePlaceholder(ctx context.Context, user cluster.User) error {
	if s.Gateway.Media().Owns(user, placeholderName) {
		return nil
	}
	var encoded bytes.Buffer
	if err := png.Encode(&encoded, landscape(1280, 720)); err != nil {
		return fmt.Errorf("could not create the placeholder image: %w", err)
	}
	ref, size, err := s.Blobs.Put(ctx, &encoded, int64(encoded.Len()))
	if err != nil {
		return fmt.Errorf("could not store the placeholder image: %w", err)
	}
	upload := &files.PutInput{User: user, Place: files.PlaceOf(files.Input, placeholderName), Ref: ref, Size: size, Overwrite: true}
	if err := cluster.Commit(ctx, s.Propose, upload); err != nil {
		return err
	}
	if !s.Gateway.Media().Owns(user, placeholderName) { // the leader asks again
		return cluster.Errorf(cluster.Unavailable, "the placeholder image has not reached the gateway yet")
	}
	return nil
}

// landscape draws a sunset over hills, because the rehearsal's result becomes the template's thumbnail.
func landscape(width, height int) image.Image {
	img := image.NewRGBA(image.Rect(0, 0, width, height))
	for row := range height {
		for column := range width {
			x, y := float64(column)/float64(height), float64(row)/float64(height)
			pixel := color.RGBA{uint8(60 + 195*y), uint8(90 + 90*y), uint8(170 - 90*y), 255}
			switch {
			case y > 0.72+0.06*math.Sin(5*x):
				pixel = color.RGBA{30, uint8(110 - 60*y), 50, 255}
			case math.Hypot(x-1.1, y-0.5) < 0.1:
				pixel = color.RGBA{255, 235, 170, 255}
			}
			img.SetRGBA(column, row, pixel)
		}
	}
	return img
}
