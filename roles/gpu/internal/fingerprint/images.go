package fingerprint

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// ignoredKeywords name the PNG texts that say when or by which workflow an image was saved.
var ignoredKeywords = []string{"prompt", "workflow", "CreationTime", "Creation Time", "date:create", "date:modify", "date:timestamp"}

func (w *walker) png() error {
	for chunk, err := range mediafile.PNGChunks(w.file, w.size) {
		if err != nil {
			return err
		}
		kind, at, end := chunk.Type, chunk.Start, chunk.End
		ignored := kind == "tIME"
		if kind == "tEXt" || kind == "iTXt" || kind == "zTXt" || kind == "comf" { // ComfyUI uses comf in animations
			text, err := w.read(chunk.Body, min(chunk.Size, 80))
			if err != nil {
				return err
			}
			keyword, _, _ := strings.Cut(string(text), "\x00")
			ignored = slices.Contains(ignoredKeywords, keyword)
		}
		if !ignored {
			if err := w.include(at, end); err != nil {
				return err
			}
		}
		if kind == "IEND" {
			return w.include(end, w.size)
		}
	}
	return errMalformed
}

func (w *walker) webp() error {
	head, err := w.read(4, 4)
	if err != nil {
		return err
	}
	if 8+int64(binary.LittleEndian.Uint32(head)) != w.size {
		return errMalformed
	}
	for chunk, err := range mediafile.RIFFChunks(w.file, w.size) {
		if err == nil && chunk.Type != "EXIF" {
			err = w.include(chunk.Start, chunk.End)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tiff leaves out the date of the first image.
func (w *walker) tiff() error {
	const (
		dateTag    = 306
		dateLength = 20
		entrySize  = 12
	)
	w.unverified = true
	head, err := w.read(0, 8)
	if err != nil {
		return err
	}
	var order binary.ByteOrder = binary.LittleEndian
	if head[0] == 'M' {
		order = binary.BigEndian
	}
	directory := int64(order.Uint32(head[4:]))
	count, err := w.read(directory, 2)
	if err != nil {
		return err
	}
	entries, err := w.read(directory+2, int64(order.Uint16(count))*entrySize)
	if err != nil {
		return err
	}
	for entry := range slices.Chunk(entries, entrySize) {
		if order.Uint16(entry) == dateTag && order.Uint32(entry[4:]) == dateLength {
			return w.includeExcept(0, w.size, int64(order.Uint32(entry[8:])), dateLength)
		}
	}
	return w.include(0, w.size)
}
