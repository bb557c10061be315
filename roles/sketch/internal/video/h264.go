package video

import (
	"bytes"
	"image"
	"math/bits"
)

// The stream is Constrained Baseline at level 5.1, which every browser decodes.
const (
	profile     = 66
	constraints = 0xc0
	level       = 51
)

// NAL unit headers: the reference priority and the unit type.
const (
	nalSPS      = 0x67
	nalPPS      = 0x68
	nalKeyFrame = 0x65
	nalPFrame   = 0x41
)

const (
	macroblock   = 16 // pixels per side
	frameNumBits = 4
)

// h264Encoder stores each frame as uncompressed (I_PCM) macroblocks, or as skipped
// macroblocks if it equals the previous frame. Syntax element names follow ITU-T H.264, 7.3.
type h264Encoder struct {
	width, height int
	previous      []byte // the last key frame's pixels
	keyFrames     int
	frameNum      int // frames since the last key frame
}

func (e *h264Encoder) columns() int { return (e.width + macroblock - 1) / macroblock }
func (e *h264Encoder) rows() int    { return (e.height + macroblock - 1) / macroblock }

func (e *h264Encoder) sequenceParameters() []byte {
	var w bitWriter
	w.bits(profile, 8)
	w.bits(constraints, 8)
	w.bits(level, 8)
	w.golomb(0)                // seq_parameter_set_id
	w.golomb(frameNumBits - 4) // log2_max_frame_num_minus4
	w.golomb(2)                // pic_order_cnt_type: frames are shown in decoding order
	w.golomb(1)                // max_num_ref_frames
	w.bits(0, 1)               // gaps_in_frame_num_value_allowed_flag
	w.golomb(e.columns()-1, e.rows()-1)
	w.bits(0b111, 3) // frame_mbs_only_flag, direct_8x8_inference_flag, frame_cropping_flag
	w.golomb(0, (e.columns()*macroblock-e.width)/2, 0, (e.rows()*macroblock-e.height)/2)
	w.bits(0, 1) // vui_parameters_present_flag
	return w.unit(nalSPS)
}

func pictureParameters() []byte {
	var w bitWriter
	w.golomb(0, 0)    // pic_parameter_set_id, seq_parameter_set_id
	w.bits(0, 2)      // CAVLC, no field order
	w.golomb(0, 0, 0) // one slice group, one reference in each list
	w.bits(0, 3)      // no weighted prediction
	w.golomb(0, 0, 0) // default quantizers
	w.bits(0b100, 3)  // deblocking_filter_control_present_flag only
	return w.unit(nalPPS)
}

// encode returns the frame as a length-prefixed MP4 sample.
func (e *h264Encoder) encode(frame *image.NRGBA) (sample []byte, key bool) {
	var unit []byte
	key = !bytes.Equal(frame.Pix, e.previous)
	if key {
		unit = e.keyFrame(frame)
	} else {
		unit = e.repeatedFrame()
	}
	return append(bigEndian(len(unit)), unit...), key
}

func (e *h264Encoder) keyFrame(frame *image.NRGBA) []byte {
	const sliceI, macroblockPCM = 7, 25
	e.previous, e.frameNum = bytes.Clone(frame.Pix), 0
	e.keyFrames++
	var w bitWriter
	w.golomb(0, sliceI, 0) // first_mb_in_slice, slice_type, pic_parameter_set_id
	w.bits(0, frameNumBits)
	w.golomb(e.keyFrames % 2) // idr_pic_id must differ between consecutive key frames
	w.bits(0, 2)              // default reference marking
	w.golomb(0, 1)            // slice_qp_delta, disable_deblocking_filter_idc
	for row := range e.rows() {
		for column := range e.columns() {
			w.golomb(macroblockPCM)
			w.alignedBytes(e.samples(frame, column*macroblock, row*macroblock))
		}
	}
	return w.unit(nalKeyFrame)
}

func (e *h264Encoder) repeatedFrame() []byte {
	const sliceP = 5
	e.frameNum++
	var w bitWriter
	w.golomb(0, sliceP, 0)
	w.bits(e.frameNum, frameNumBits)
	w.bits(0, 3)                     // default reference count, order and marking
	w.golomb(0, 1)                   // slice_qp_delta, disable_deblocking_filter_idc
	w.golomb(e.columns() * e.rows()) // mb_skip_run
	return w.unit(nalPFrame)
}

// samples converts one macroblock to limited-range BT.601 4:2:0, as ComfyUI's encoder does.
func (e *h264Encoder) samples(frame *image.NRGBA, left, top int) []byte {
	const lumaSize, chromaSize = macroblock * macroblock, macroblock * macroblock / 4
	out := make([]byte, lumaSize+2*chromaSize)
	var blue, red [chromaSize]int
	for y := range macroblock {
		for x := range macroblock {
			c := frame.NRGBAAt(min(left+x, e.width-1), min(top+y, e.height-1))
			r, g, b := int(c.R), int(c.G), int(c.B)
			out[y*macroblock+x] = byte(16 + (66*r+129*g+25*b+128)>>8)
			i := y/2*macroblock/2 + x/2
			blue[i] += -38*r - 74*g + 112*b
			red[i] += 112*r - 94*g - 18*b
		}
	}
	for i := range chromaSize {
		out[lumaSize+i] = byte(128 + (blue[i]+512)>>10)
		out[lumaSize+chromaSize+i] = byte(128 + (red[i]+512)>>10)
	}
	return out
}

// bitWriter builds one NAL unit, most significant bit first.
type bitWriter struct {
	data []byte
	free int // unused bits in the last byte
}

// bits writes the low n bits of value.
func (w *bitWriter) bits(value, n int) {
	for i := n - 1; i >= 0; i-- {
		if w.free == 0 {
			w.data, w.free = append(w.data, 0), 8
		}
		w.free--
		w.data[len(w.data)-1] |= byte(value>>i&1) << w.free
	}
}

// golomb writes unsigned Exp-Golomb codes.
func (w *bitWriter) golomb(values ...int) {
	for _, v := range values {
		w.bits(v+1, 2*bits.Len(uint(v+1))-1)
	}
}

func (w *bitWriter) alignedBytes(b []byte) {
	w.data, w.free = append(w.data, b...), 0
}

// unit adds the header and the stop bit, and escapes byte sequences that look like start codes.
func (w *bitWriter) unit(header byte) []byte {
	w.bits(1, 1)
	out := append(make([]byte, 0, len(w.data)+1), header)
	zeros := 0
	for _, b := range w.data {
		if zeros == 2 && b <= 3 {
			out, zeros = append(out, 3), 0
		}
		out = append(out, b)
		if b == 0 {
			zeros++
		} else {
			zeros = 0
		}
	}
	return out
}
