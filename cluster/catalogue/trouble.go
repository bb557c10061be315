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

	// NoPermission is a file that the agent can read but ComfyUI cannot. Downloading it again would not help.
	NoPermission Trouble = "no-permission"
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
	NoChecksum Trouble = "no-checksum"
)

var sentences = map[Trouble]string{
	Empty:       "the file is empty",
	Pointer:     "the file is a Git LFS pointer, not the model",
	WebPage:     "the file is a web page or an error message, not the model",
	CutOff:      "the file is incomplete or is still being copied",
	Pickle:      "the file is not in safetensors format: it is a renamed pickle checkpoint, which can run code",
	Malformed:   "the file's header does not match its contents",
	Unreadable:  "the file cannot be read",
	WrongDigest: "the file's SHA-256 checksum does not match",
	Rotten:      "the file has been corrupted on disk",

	NoPermission: "ComfyUI doesn't have permission to read the file (fix this with chmod a+r)",

	Gated:      "the download source requires you to sign in or accept a licence",
	NoFile:     "the file was not found at the download source",
	WrongSize:  "the file at the download source is not the expected size",
	NoSize:     "the download source did not report the file's size",
	Throttled:  "the download source is temporarily limiting downloads",
	Stalled:    "the download has stalled",
	NoAnswer:   "the download source is not responding",
	Inward:     "the link points to a private or local address, which is not allowed",
	DiskFull:   "there is not enough disk space",
	NoChecksum: "no checksum shows that it is the file at the link you chose",
	Unwritable: "the models folder is missing or the agent cannot write to it",
}

func (t Trouble) Error() string {
	return cmp.Or(sentences[t], "an error occurred that this version does not recognise")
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
