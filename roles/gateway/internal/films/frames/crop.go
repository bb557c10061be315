package frames

import "fmt"

// crop is an area of an upright image, in fractions of its width and height.
type crop struct {
	X      float64 `json:"x"`
	Y      float64 `json:"y"`
	Width  float64 `json:"width"`
	Height float64 `json:"height"`
}

func (c *crop) valid() bool {
	const edge = 1 + 1e-6 // allows for rounding
	return min(c.X, c.Y) >= 0 && min(c.Width, c.Height) > 0 && max(c.X+c.Width, c.Y+c.Height) <= edge
}

// filters keep the area, to the nearest pixel. A nil crop keeps everything.
func (c *crop) filters() []string {
	if c == nil {
		return nil
	}
	return []string{fmt.Sprintf("crop='max(1,round(iw*%f))':'max(1,round(ih*%f))':'round(iw*%f)':'round(ih*%f)'", c.Width, c.Height, c.X, c.Y)}
}
