package mediatest

import "strconv"

// WithBitRate returns the clip with grain, encoded at a constant number of bits per second.
func (c Clip) WithBitRate(bits int) Clip {
	rate := strconv.Itoa(bits)
	c.Filter = "noise=c0_strength=30:c0_flags=t"
	c.Args = []string{"-crf", "-1", "-b:v", rate, "-minrate", rate, "-maxrate", rate, "-bufsize", strconv.Itoa(bits / 4), "-nal-hrd", "cbr"}
	return c
}
