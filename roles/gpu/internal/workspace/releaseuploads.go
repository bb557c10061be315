package workspace

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// testUploads describes one user's image and video. Videos differ in size and audio channels, because
// both can be read without decoding.
type testUploads struct {
	user           cluster.User
	colour         color.RGBA
	size, channels int
}

func (c *releaseCheck) checkFirstUploads(ctx context.Context) error {
	return c.checkUploads(ctx, testUploads{firstUser, color.RGBA{0x10, 0x20, 0x30, 0xff}, 64, 2})
}

// checkSecondUploads uses the first user's file names, so it must follow the search for those names.
func (c *releaseCheck) checkSecondUploads(ctx context.Context) error {
	if err := c.checkUploads(ctx, testUploads{secondUser, color.RGBA{0x60, 0x50, 0x40, 0xff}, 32, 1}); err != nil {
		return fmt.Errorf("it may mix up two users' uploads that have the same name: %w", err)
	}
	return nil
}

func (c *releaseCheck) checkUploads(ctx context.Context, u testUploads) error {
	if err := c.checkImage(ctx, u); err != nil {
		return err
	}
	return c.checkVideo(ctx, u)
}

// checkImage inverts an upload. The job also names the first user's model and dataset, in inputs that
// ComfyUI ignores, so that both are in that user's workspace.
func (c *releaseCheck) checkImage(ctx context.Context, u testUploads) error {
	source := image.NewRGBA(image.Rect(0, 0, 16, 16))
	draw.Draw(source, source.Rect, image.NewUniform(u.colour), image.Point{}, draw.Src)
	var upload bytes.Buffer
	if err := png.Encode(&upload, source); err != nil {
		return err
	}
	name := c.secrets.upload + ".png"
	result, err := c.run(ctx, testJob{name: "test job", user: u.user, uploads: map[string][]byte{name: upload.Bytes()}, graph: testGraph{
		"1": {"LoadImage", values{"image": name}},
		"2": {"ImageInvert", values{"image": link("1"), "private_model": c.secrets.model + ".safetensors", "private_dataset": c.secrets.dataset}},
		"3": {"SaveImage", values{"images": link("2"), "filename_prefix": "self-check"}},
	}})
	if err != nil {
		return err
	}
	saved, err := png.Decode(bytes.NewReader(result.file))
	if err != nil {
		return fmt.Errorf("could not read the test job's image: %w", err)
	}
	got, _ := color.RGBAModel.Convert(saved.At(0, 0)).(color.RGBA)
	want := color.RGBA{R: ^u.colour.R, G: ^u.colour.G, B: ^u.colour.B}
	near := func(a, b uint8) bool { return max(a, b)-min(a, b) <= 1 } // ComfyUI computes in floating point
	if !near(got.R, want.R) || !near(got.G, want.G) || !near(got.B, want.B) {
		return fmt.Errorf("the test job's image has the wrong colour (#%x instead of #%x)", []byte{got.R, got.G, got.B}, []byte{want.R, want.G, want.B})
	}
	return nil
}

// checkVideo saves a video with audio, then uploads it, loads it and saves it again.
func (c *releaseCheck) checkVideo(ctx context.Context, u testUploads) error {
	save := func(video string) testNode { // From 0.33, the codec belongs to the format.
		return testNode{"SaveVideo", values{"video": link(video), "filename_prefix": "self-check", "format": "mp4", "codec": "auto", "format.codec": "auto"}}
	}
	created, want, err := c.runVideoJob(ctx, testJob{name: "video-saving job", user: u.user, graph: testGraph{
		"1": emptyImage(u.size, 8, 0),
		"2": {"EmptyAudio", values{"duration": 1, "sample_rate": 44100, "channels": u.channels}},
		"3": {"CreateVideo", values{"images": link("1"), "audio": link("2"), "fps": 8}},
		"4": save("3"),
	}})
	if err != nil {
		return err
	}
	name := c.secrets.upload + ".mp4"
	graph := testGraph{"1": {"LoadVideo", values{"file": name}}, "4": save("1")}
	if decodesVideo(c.info) { // Otherwise, the streams are only copied.
		graph["2"] = testNode{"GetVideoComponents", values{"video": link("1")}}
		graph["3"] = testNode{"CreateVideo", values{"images": link("2"), "audio": []any{"2", 1}, "fps": 8}}
		graph["4"] = save("3")
	}
	_, got, err := c.runVideoJob(ctx, testJob{name: "video-loading job", user: u.user, uploads: map[string][]byte{name: created}, graph: graph})
	if err == nil && got != want {
		return fmt.Errorf("the video-loading job returned the wrong video (%s instead of %s)", got, want)
	}
	return err
}

// decodesVideo reports whether any node turns a video into images. Going by types means that a
// renamed decoder fails the check, instead of being left untested.
func decodesVideo(info *workflow.ObjectInfo) bool {
	return slices.ContainsFunc(info.Names(), func(name string) bool {
		class, _ := info.Class(name)
		return slices.ContainsFunc(class.Inputs, func(in workflow.InputSpec) bool { return in.Type == "VIDEO" }) &&
			slices.ContainsFunc(class.Outputs, func(output json.RawMessage) bool { return string(output) == `"IMAGE"` })
	})
}

// runVideoJob returns the MP4 file that a job saved, which must have a video and an audio track, and
// a summary of both.
func (c *releaseCheck) runVideoJob(ctx context.Context, job testJob) (file []byte, summary string, _ error) {
	result, err := c.run(ctx, job)
	if err != nil {
		return nil, "", err
	}
	video, err := mediafile.Describe(ctx, bytes.NewReader(result.file), int64(len(result.file)))
	switch {
	case err != nil, video.Format != "mp4", video.Kind != mediafile.KindVideo:
		return nil, "", fmt.Errorf("the %s's result is not an MP4 video", job.name)
	case video.Audio.Channels == 0:
		return nil, "", fmt.Errorf("the %s's result has no audio", job.name)
	}
	return result.file, fmt.Sprintf("%d×%d with %d-channel audio", video.Width, video.Height, video.Audio.Channels), nil
}
