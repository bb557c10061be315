package mediafile

import (
	"bytes"
	"compress/zlib"
	"context"
	"io"
)

// maxProfileBytes bounds an ICC profile. A printer's takes up to about 3 MB.
const maxProfileBytes = 8 << 20

// The largest images that their decoders can hold in the image process's memory.
const (
	MaxHEICPixels = 25_000_000
	maxAVIFPixels = 12_500_000
)

// Photo is a still image's description with its ICC profile, if it has one.
type Photo struct {
	Description
	Profile []byte
}

// ReadPhoto returns the zero Photo for a file that can't be described.
func ReadPhoto(file []byte) (p Photo) {
	s := &source{ctx: context.Background(), file: bytes.NewReader(file), size: int64(len(file))}
	var err error
	if p.Description, err = describeSource(s); err != nil {
		return Photo{}
	}
	for _, part := range s.profile {
		p.Profile = append(p.Profile, s.body(part, maxProfileBytes-int64(len(p.Profile)))...)
	}
	if p.Format == "png" {
		p.Profile = inflateProfile(p.Profile)
	}
	return p
}

// inflateProfile returns the profile in an iCCP chunk, or nil if the chunk is corrupt.
func inflateProfile(chunk []byte) []byte {
	_, compressed, _ := bytes.Cut(chunk, []byte{0, 0}) // after the name and the compression method
	r, err := zlib.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil
	}
	profile, err := io.ReadAll(io.LimitReader(r, maxProfileBytes))
	if err != nil {
		return nil
	}
	return profile
}

// IsHEIF reports whether the file is a HEIC or AVIF image, which not every ffmpeg can read.
func (d *Description) IsHEIF() bool { return d.Format == "heif" || d.Format == "avif" }

// isHDRImage reports whether the file is tagged as PQ or HLG.
func (d *Description) isHDRImage() bool { return d.Colour.Transfer == 16 || d.Colour.Transfer == 18 }

// NeedsConversion reports whether this is a still image that package picture must convert before ffmpeg
// shows it as a browser does. It is false for a HEIF image that can't be converted.
func (d *Description) NeedsConversion() bool {
	pixels := d.Width * d.Height
	tooLarge := d.Format == "heif" && pixels > MaxHEICPixels || d.Format == "avif" && pixels > maxAVIFPixels
	convertible := d.Kind == KindImage && pixels > 0 && !tooLarge && !d.isHDRImage()
	return convertible && (d.IsHEIF() || d.Orientation > 1 || d.HasProfile || d.Colour.Primaries > bt709)
}

// addProfile records a part of the ICC profile that follows a header of the given size.
func (s *source) addProfile(d *Description, p Part, header int64) {
	const maxParts = 255 // of a JPEG
	if p.Size > header && len(s.profile) < maxParts {
		d.HasProfile, s.profile = true, append(s.profile, Part{Body: p.Body + header, Size: p.Size - header})
	}
}

// setOrientation takes an EXIF orientation, and ignores invalid ones.
func (d *Description) setOrientation(orientation int) {
	if orientation > 1 && orientation <= 8 {
		d.Orientation, d.Rotation = orientation, [...]int{3: 180, 4: 180, 5: 270, 6: 90, 7: 90, 8: 270}[orientation]
	}
}

// exifOrientation returns the orientation in the first directory of EXIF data, or 0.
func (s *source) exifOrientation(at, size int64) int {
	const maxBytes, entryBytes, orientationTag = 64 << 10, 12, 0x0112
	exif := s.read(at, min(size, maxBytes))
	number := exif.number
	if exif.matches("II") {
		number = exif.littleEndian
	}
	directory := int(number(4, 4))
	for i := range min(int(number(directory, 2)), len(exif)/entryBytes) {
		if entry := directory + 2 + i*entryBytes; number(entry, 2) == orientationTag {
			return int(number(entry+8, 2))
		}
	}
	return 0
}

// readJPEGMetadata reads the orientation and the profile from the segments before the image data.
func (s *source) readJPEGMetadata(d *Description) {
	const app1, app2, startOfScan = 0xe1, 0xe2, 0xda
	const exif, profile = "Exif\x00\x00", "ICC_PROFILE\x00??" // followed by the part's number and the count
	segments := walk(s, 2, s.size, func(head fields, _ int64) Part {
		if !head.matches("\xff") {
			return Part{}
		}
		return Part{ID: uint64(head.number(1, 1)), Body: 4, Size: head.number(2, 2) - 2, End: head.number(2, 2) + 2}
	})
	seenEXIF := false
	for segment, err := range segments {
		switch {
		case err != nil || segment.ID == startOfScan:
			return
		case segment.ID == app1 && !seenEXIF && s.body(segment, int64(len(exif))).matches(exif):
			seenEXIF = true
			d.setOrientation(s.exifOrientation(segment.Body+int64(len(exif)), segment.Size-int64(len(exif))))
		case segment.ID == app2 && s.body(segment, int64(len(profile))).matches(profile):
			s.addProfile(d, segment, int64(len(profile)))
		}
	}
}
