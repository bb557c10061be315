package mediatest

import (
	"image"
	"slices"
	"testing"
)

func TestNumbersSurviveCompression(t *testing.T) {
	path := Clip{Frames: 4, First: 43689, AudioSeconds: 1, Args: []string{"-crf", "35"}}.File(t)
	if got := Numbers(t, path); !slices.Equal(got, []int{43689, 43690, 43691, 43692}) {
		t.Errorf("read %v", got)
	}
}

func TestFrameIsFoundInsideAPage(t *testing.T) {
	path := Clip{Frames: 1, First: 7}.File(t)
	page := PNG(t, FFmpeg(t, nil, "-i", path, "-vf", "scale=202:118,pad=640:480:90:130:gray", "-c:v", "png", "-f", "image2pipe", "-"))
	if number, colour := Number(page), Colour(page); number != 7 || Distance(colour, Orange) > 3 {
		t.Errorf("read frame %d in %v", number, colour)
	}
	if number := Number(image.NewRGBA(page.Bounds())); number != -1 {
		t.Errorf("read %d from an empty image", number)
	}
}
