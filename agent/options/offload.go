package options

import (
	"context"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// KeyOffload is the key of the setting "Move older files to the backup bucket". Its value is on or off.
const KeyOffload = "offload-files"

// OffloadFiles reports whether older files may be moved to the backup bucket.
func (o *Options) OffloadFiles() bool {
	if v, ok := o.set(KeyOffload); ok {
		return v == "true"
	}
	return o.cfg.OffloadFiles
}

func (o *Options) offloadRow() row {
	value := "off"
	if o.OffloadFiles() {
		value = "on"
	}
	return row{Setting: Setting{
		Key: KeyOffload, Title: "Move older files to the backup bucket", Kind: "choice", Choices: []string{"off", "on"}, Value: value,
		Help: "When the disk is 75% full, large files that haven't been used recently are removed from it and streamed from the bucket instead. The bucket then holds their only copy. Turning this off brings them back as space allows.",
	}, change: o.changeOffload}
}

func (o *Options) changeOffload(ctx context.Context, text string) (cluster.Command, error) {
	on := false
	switch strings.ToLower(text) {
	case "on", "true", "yes":
		on = true
	case "off", "false", "no":
	default:
		return nil, invalid("%q is not a valid choice. Enter on or off.", text)
	}
	if on {
		core := o.node.Load().Core
		if err := core.Machine.Agreed(ctx, state.KindPutOffloaded); err != nil {
			return nil, err
		}
		if err := core.Offload.Check(ctx); err != nil {
			return nil, err
		}
	}
	return &state.SetOption{Key: KeyOffload, Value: strconv.FormatBool(on)}, nil
}
