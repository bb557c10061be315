package picture

import (
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"strconv"

	"golang.org/x/image/draw"
)

// convert makes what was asked for.
func convert(op, how string, raws [][]byte) ([]byte, error) {
	p, err := decode(raws[0])
	if err != nil {
		return nil, err
	}
	if op == opPreview || op == opSmall || op == opDisplay {
		number, err := strconv.Atoi(how)
		switch {
		case err != nil:
			return nil, ErrUnreadable
		case op == opPreview:
			return inJPEG(onWhite(p.pixels), number)
		case op == opSmall:
			return inJPEG(onWhite(p.display(number)), smallQuality)
		}
		var out bytes.Buffer
		encoder := png.Encoder{CompressionLevel: png.NoCompression}
		if p.IsHEIF() { // Compressing costs little beside decoding, and makes the copy fit to store.
			encoder.CompressionLevel = png.BestSpeed
		}
		err = encoder.Encode(&out, p.display(number))
		return out.Bytes(), err
	}
	pic := plain(p.pixels)
	switch op {
	case opPixels:
		return pack(orient(pic, p.Orientation)), nil
	case opColours:
		for i := 3; i < len(pic.Pix); i += 4 {
			pic.Pix[i] = 255
		}
	case opAlpha:
		for i := 0; i < len(pic.Pix); i += 4 {
			pic.Pix[i], pic.Pix[i+1], pic.Pix[i+2] = 0, 0, 0
		}
	case opMasked:
		if len(raws) < 2 {
			return nil, ErrUnreadable
		}
		other, err := decode(raws[1])
		if err != nil {
			return nil, err
		}
		mask := plain(other.pixels)
		if mask.Rect != pic.Rect {
			return nil, ErrSizes
		}
		for i := 3; i < len(pic.Pix); i += 4 {
			pic.Pix[i] = mask.Pix[i]
		}
	default:
		return nil, ErrUnreadable
	}
	var out bytes.Buffer
	err = png.Encode(&out, pic)
	return out.Bytes(), err
}

func inJPEG(img image.Image, quality int) ([]byte, error) {
	var out bytes.Buffer
	err := jpeg.Encode(&out, img, &jpeg.Options{Quality: quality})
	return out.Bytes(), err
}

// smallQuality is that of small pictures, which are looked at from afar.
const smallQuality = 80

// fit is a size of the same shape that is at most so many pixels wide and high.
func fit(size image.Point, most int) image.Point {
	longer := max(size.X, size.Y)
	if most <= 0 || longer <= most {
		return size
	}
	return image.Pt(max(1, size.X*most/longer), max(1, size.Y*most/longer))
}

// onWhite is a picture without transparency.
func onWhite(img image.Image) image.Image {
	flat := image.NewRGBA(image.Rectangle{Max: img.Bounds().Size()})
	draw.Draw(flat, flat.Rect, image.White, image.Point{}, draw.Src)
	draw.Draw(flat, flat.Rect, img, img.Bounds().Min, draw.Over)
	return flat
}

// plain is a picture with 8 bits a value, from 0,0 on, with colours that are not
// multiplied by alpha: what stands under holes stays.
func plain(img image.Image) *image.NRGBA {
	b := img.Bounds()
	out := image.NewNRGBA(image.Rect(0, 0, b.Dx(), b.Dy()))
	if o, ok := img.(interface{ Opaque() bool }); ok && o.Opaque() {
		flat := &image.RGBA{Pix: out.Pix, Stride: out.Stride, Rect: out.Rect} // the same without alpha, and fast
		draw.Draw(flat, flat.Rect, img, b.Min, draw.Src)
		return out
	}
	for y := range b.Dy() {
		for x := range b.Dx() {
			out.SetNRGBA(x, y, straight(img, b.Min.X+x, b.Min.Y+y))
		}
	}
	return out
}

func straight(img image.Image, x, y int) color.NRGBA {
	switch m := img.(type) {
	case *image.NRGBA:
		return m.NRGBAAt(x, y)
	case *image.NRGBA64:
		c := m.NRGBA64At(x, y)
		return color.NRGBA{uint8(c.R >> 8), uint8(c.G >> 8), uint8(c.B >> 8), uint8(c.A >> 8)}
	}
	r, g, b, a := img.At(x, y).RGBA()
	if a == 0 {
		return color.NRGBA{}
	}
	if a != 0xffff {
		r, g, b = r*0xffff/a, g*0xffff/a, b*0xffff/a
	}
	return color.NRGBA{uint8(r >> 8), uint8(g >> 8), uint8(b >> 8), uint8(a >> 8)}
}

// pack writes pixels after their width and height; unpack reads them.
func pack(p *image.NRGBA) []byte {
	head := binary.BigEndian.AppendUint32(nil, uint32(p.Rect.Dx()))
	return append(binary.BigEndian.AppendUint32(head, uint32(p.Rect.Dy())), p.Pix...)
}

func unpack(raw []byte) (*image.NRGBA, error) {
	if len(raw) < 8 {
		return nil, ErrUnreadable
	}
	w, h := int(binary.BigEndian.Uint32(raw)), int(binary.BigEndian.Uint32(raw[4:]))
	if w <= 0 || h <= 0 || w > MaxPixels/h || len(raw) != 8+4*w*h {
		return nil, ErrUnreadable
	}
	return &image.NRGBA{Pix: raw[8:], Stride: 4 * w, Rect: image.Rect(0, 0, w, h)}, nil
}
