package proxies

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/draw"
	"image/jpeg"
	"io"
	"math"
	"slices"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Limits of an animated WebP, whose frames are composed in this process.
const (
	maxCanvas         = 4096 * 4096 // pixels
	maxComposedPixels = 1 << 30     // of all frames
	maxComposedBytes  = 512 << 20   // in the temporary folder
)

var errAnimationTooLarge = errors.New("the animation is too large to convert")

// animation makes a video of an animated image, because browsers can't pause or step through those. Encoders
// merge identical frames, so the video has the rate of the shortest frame and repeats the longer ones.
func (b *bench) animation(ctx context.Context, of files.NewOutput, d *mediafile.Description) (made files.Proxies, err error) {
	rate := d.Rate.Float()
	if d.Variable {
		rate = d.PeakRate.Float()
	}
	rate = min(max(rate, 1), 100)
	b.format = map[string]string{"png": "apng", "gif": "gif"}[d.Format]
	if d.Format == "webp" {
		if err := b.composeWebP(ctx, of, d, rate); err != nil {
			return made, err
		}
	}
	if made.Poster, err = b.still(ctx, onBlack+","+posterScale(d)+",format=rgb24"); err != nil {
		return made, err
	}
	frames := max(1, math.Round(d.Seconds*rate))
	filters := fmt.Sprintf("fps=%v,%s,format=rgb24,%s,%s,%s,tpad=stop_mode=clone:stop=-1", rate, onBlack, fit(proxySide), toBT709, sRGBTags) // tpad holds the last frame
	options := []string{"-vf", filters, "-frames:v", fmt.Sprint(int64(frames))}
	if made.Proxy, err = b.write(ctx, slices.Concat(options, proxyEncoding)...); err == nil {
		made.Millis = millis(frames / rate)
	}
	return made, err
}

// composeWebP replaces the input with its frames as JPEG images, because raw ones would take gigabytes. ffmpeg
// decodes only still WebP images, so it is given the part that each frame draws as one of those.
func (b *bench) composeWebP(ctx context.Context, of files.NewOutput, d *mediafile.Description, rate float64) (err error) {
	if pixels := float64(d.Width) * float64(d.Height); pixels > maxCanvas || pixels*d.Seconds*rate > maxComposedPixels {
		return errAnimationTooLarge
	}
	file, err := b.blobs.Open(ctx, of.Ref)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	frames, err := mediafile.WebPFrames(ctx, file, file.Size())
	if err != nil {
		return err
	}
	stills, err := b.dir.Create("stills")
	if err != nil {
		return err
	}
	for _, f := range frames {
		if err == nil {
			_, err = io.Copy(stills, stillWebP(file, f))
		}
	}
	if err = errors.Join(err, stills.Close()); err != nil {
		return err
	}
	composed, err := b.dir.Create("composed")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, composed.Close()) }()
	if err := b.user.Own(b.dir.Name()); err != nil {
		return err
	}
	bounds := image.Rect(0, 0, d.Width, d.Height)
	c := &compositor{ctx: ctx, frames: frames, rate: rate, out: composed, room: maxComposedBytes, canvas: image.NewRGBA(bounds), part: image.NewNRGBA(bounds)}
	b.format, b.input = "webp_pipe", "stills"
	// Padding gives every part the same size.
	filters := fmt.Sprintf("scale=flags=accurate_rnd+full_chroma_int,format=rgba,pad=%d:%d", d.Width, d.Height)
	if err := b.run(ctx, c, "ffmpeg", "-nostdin", "-vf", filters, "-f", "rawvideo", "-"); err != nil || c.err != nil || len(c.frames) > 0 {
		return errors.Join(errors.New("could not decode every frame of the animation"), err, c.err)
	}
	b.format, b.input, b.options = "jpeg_pipe", "composed", []string{"-framerate", fmt.Sprint(rate)}
	return nil
}

// stillWebP returns a frame's part of the canvas as a file.
func stillWebP(file io.ReaderAt, f mediafile.WebPFrame) io.Reader {
	const afterSize, hasAlpha = "WEBPVP8X\x0a\x00\x00\x00", 0x10
	header := binary.LittleEndian.AppendUint32([]byte("RIFF"), uint32(int64(len(afterSize))+10+f.Image.Size))
	header = append(append(header, afterSize...), hasAlpha, 0, 0, 0)
	for _, side := range []int{f.Area.Dx() - 1, f.Area.Dy() - 1} {
		header = append(header, byte(side), byte(side>>8), byte(side>>16))
	}
	return io.MultiReader(bytes.NewReader(header), io.NewSectionReader(file, f.Image.Body, f.Image.Size))
}

// compositor takes the decoded parts of an animated WebP, and writes whole frames at a constant rate.
type compositor struct {
	ctx    context.Context
	frames []mediafile.WebPFrame // still to come
	rate   float64
	out    io.Writer
	room   int         // bytes that out may still get
	canvas *image.RGBA // premultiplied, so its JPEG is on black
	part   *image.NRGBA
	filled int     // bytes of part
	due    float64 // frames that are owed to out
	err    error
}

// Write implements io.Writer. It takes everything, as the sandbox requires, and keeps an error in c.err.
func (c *compositor) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && len(c.frames) > 0 && c.err == nil; {
		n := copy(c.part.Pix[c.filled:], rest)
		rest, c.filled = rest[n:], c.filled+n
		if c.filled == len(c.part.Pix) {
			c.draw(c.frames[0])
			c.frames, c.filled = c.frames[1:], 0
		}
	}
	return len(p), nil
}

func (c *compositor) draw(f mediafile.WebPFrame) {
	area, op := f.Area.Intersect(c.canvas.Rect), draw.Src
	if f.Blend {
		op = draw.Over
	}
	draw.Draw(c.canvas, area, c.part, image.Point{}, op)
	var encoded bytes.Buffer
	if c.due += f.Seconds * c.rate; c.due >= 0.5 {
		c.err = jpeg.Encode(&encoded, c.canvas, &jpeg.Options{Quality: 95})
	}
	for ; c.due >= 0.5 && c.err == nil; c.due-- {
		c.err = c.emit(encoded.Bytes())
	}
	if f.Dispose {
		draw.Draw(c.canvas, area, image.Transparent, image.Point{}, draw.Src)
	}
}

func (c *compositor) emit(frame []byte) error {
	if err := c.ctx.Err(); err != nil {
		return err
	}
	if c.room -= len(frame); c.room < 0 {
		return errAnimationTooLarge
	}
	_, err := c.out.Write(frame)
	return err
}
