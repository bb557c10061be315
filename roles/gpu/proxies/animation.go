package proxies

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/draw"
	"io"
	"math"
	"slices"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// maxCanvas bounds the pixels of an animated WebP, whose frames are composed in this process.
const maxCanvas = 4096 * 4096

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
	filters := fmt.Sprintf("fps=%v,%s,format=rgb24,%s,%s,tpad=stop_mode=clone:stop=-1", rate, onBlack, fit(proxySide), toBT709) // tpad holds the last frame
	options := []string{"-vf", filters, "-frames:v", fmt.Sprint(int64(frames)), "-color_primaries", "bt709", "-color_trc", "iec61966-2-1"}
	if made.Proxy, err = b.write(ctx, slices.Concat(options, proxyEncoding)...); err == nil {
		made.Millis = millis(frames / rate)
	}
	return made, err
}

// composeWebP replaces the input with its frames as raw video. ffmpeg decodes only still WebP images, so it
// is given the part that each frame draws as one of those.
func (b *bench) composeWebP(ctx context.Context, of files.NewOutput, d *mediafile.Description, rate float64) (err error) {
	if pixels := float64(d.Width) * float64(d.Height); pixels > maxCanvas || 4*pixels*d.Seconds*rate > maxSource {
		return errors.New("the animation is too large to convert")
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
	raw, err := b.dir.Create("raw")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, raw.Close()) }()
	if err := b.user.Own(b.dir.Name()); err != nil {
		return err
	}
	bounds := image.Rect(0, 0, d.Width, d.Height)
	c := &compositor{frames: frames, rate: rate, out: raw, canvas: image.NewNRGBA(bounds), part: image.NewNRGBA(bounds)}
	b.format, b.input = "webp_pipe", "stills"
	// Padding gives every part the same size.
	filters := fmt.Sprintf("scale=flags=accurate_rnd+full_chroma_int,format=rgba,pad=%d:%d", d.Width, d.Height)
	if err := b.run(ctx, c, "ffmpeg", "-nostdin", "-vf", filters, "-f", "rawvideo", "-"); err != nil || c.err != nil || len(c.frames) > 0 {
		return errors.Join(errors.New("could not decode every frame of the animation"), err, c.err)
	}
	b.format, b.input = "rawvideo", "raw"
	b.options = []string{"-pixel_format", "rgba", "-video_size", fmt.Sprintf("%dx%d", d.Width, d.Height), "-framerate", fmt.Sprint(rate)}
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
	frames       []mediafile.WebPFrame // still to come
	rate         float64
	out          io.Writer
	canvas, part *image.NRGBA
	filled       int     // bytes of part
	due          float64 // frames that are owed to out
	err          error
}

// Write implements io.Writer. It takes everything, as the sandbox requires, and keeps an error in c.err.
func (c *compositor) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0 && len(c.frames) > 0; {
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
	area := f.Area.Intersect(c.canvas.Rect)
	for y := range area.Dy() {
		row := c.part.Pix[y*c.part.Stride:][:4*area.Dx()]
		to := c.canvas.Pix[c.canvas.PixOffset(area.Min.X, area.Min.Y+y):]
		if !f.Blend {
			copy(to, row)
			continue
		}
		for x := 0; x < len(row); x += 4 {
			switch row[x+3] {
			case 0:
			case 0xff:
				copy(to[x:], row[x:x+4])
			default: // image/draw is too slow for whole frames of this type
				draw.Draw(c.canvas, image.Rect(0, 0, 1, 1).Add(area.Min).Add(image.Pt(x/4, y)), c.part, image.Pt(x/4, y), draw.Over)
			}
		}
	}
	for c.due += f.Seconds * c.rate; c.due >= 0.5 && c.err == nil; c.due-- {
		_, c.err = c.out.Write(c.canvas.Pix)
	}
	if f.Dispose {
		draw.Draw(c.canvas, area, image.Transparent, image.Point{}, draw.Src)
	}
}
