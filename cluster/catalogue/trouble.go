package catalogue

import (
	"cmp"
	"errors"
	"io/fs"
	"syscall"
)

// Trouble is what is wrong with a file or its download. It is a code, since it stands in rows and comes
// from machines that are not believed; as an error it is the sentence that people read.
type Trouble string

// Of a file.
const (
	Empty       Trouble = "empty"
	Pointer     Trouble = "pointer"
	WebPage     Trouble = "web-page"
	CutOff      Trouble = "cut-off"
	Pickle      Trouble = "pickle"
	Malformed   Trouble = "malformed"
	Unreadable  Trouble = "unreadable"
	WrongDigest Trouble = "wrong-digest"
	Rotten      Trouble = "rotten"
)

// Of a download.
const (
	Gated      Trouble = "gated"
	NoFile     Trouble = "no-file"
	WrongSize  Trouble = "wrong-size"
	NoSize     Trouble = "no-size"
	Throttled  Trouble = "throttled"
	Stalled    Trouble = "stalled"
	NoAnswer   Trouble = "no-answer"
	Inward     Trouble = "inward"
	DiskFull   Trouble = "disk-full"
	Unwritable Trouble = "unwritable"
)

var sentences = map[Trouble]string{
	Empty:       "the file is empty",
	Pointer:     "the file is a Git LFS pointer, not the model",
	WebPage:     "the file is a web page or an error message, not the model",
	CutOff:      "the file is cut off, or is still being copied",
	Pickle:      "the file is a renamed checkpoint of the kind that can run code, not safetensors",
	Malformed:   "the file's header does not fit its contents",
	Unreadable:  "the file cannot be read",
	WrongDigest: "the file's SHA-256 is not the expected one",
	Rotten:      "the file has changed on the disk although nobody wrote to it",

	Gated:      "the source wants a sign-in or an accepted licence",
	NoFile:     "the source has no such file",
	WrongSize:  "the source's file does not have the expected size",
	NoSize:     "the source does not say how large the file is",
	Throttled:  "the source allows no more downloads for a while",
	Stalled:    "the source has stopped sending",
	NoAnswer:   "the source does not answer",
	Inward:     "the link leads to a private or local address, which is refused",
	DiskFull:   "the disk has no room for it",
	Unwritable: "the models folder is not there, or the agent may not write to it",
}

func (t Trouble) Error() string {
	return cmp.Or(sentences[t], "something is wrong that this version has no words for")
}

// Passes reports whether trying again later may help.
func (t Trouble) Passes() bool {
	return t == Throttled || t == Stalled || t == NoAnswer || t == DiskFull || t == Unwritable
}

// TroubleOf names any error of a download.
func TroubleOf(err error) Trouble {
	if t, ok := errors.AsType[Trouble](err); ok || err == nil {
		return t
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return DiskFull
	}
	if _, ok := errors.AsType[*fs.PathError](err); ok {
		return Unwritable
	}
	return NoAnswer
}
