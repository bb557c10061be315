package widgets

import "bytes"

// maxValues bounds the JSON values of a workflow that is decoded. A value of three bytes can take a hundred times that
// in memory. Large real workflows have a few tens of thousands.
const maxValues = 200_000

// TooComplex reports whether a workflow is too large to decode. It counts the commas within strings too.
func TooComplex(raw []byte) bool { return bytes.Count(raw, []byte(",")) > maxValues }
