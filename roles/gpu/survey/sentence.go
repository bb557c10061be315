package survey

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"syscall"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy/client"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// Sentence says for people why ComfyUI or the queue cannot be had.
func Sentence(url string, err error) string {
	var known *cluster.Error
	var status *client.StatusError
	var timeout net.Error
	var wrongType *json.UnmarshalTypeError
	switch {
	case errors.As(err, &known):
		return known.Message
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Sprintf("Can't connect to %s. Is ComfyUI running there?", url)
	case errors.As(err, &status) && status.Status/100 == 3:
		return fmt.Sprintf("%s returned a redirect (HTTP %d), and redirects aren't followed. Use ComfyUI's direct address.", url, status.Status)
	case errors.As(err, &status) && status.Status == 401:
		return fmt.Sprintf("%s requires a valid username and password. Include them in the address: http://NAME:PASSWORD@HOST:PORT.", url)
	case errors.As(err, &status):
		return fmt.Sprintf("%s returned HTTP %d for %s. Check that this is a ComfyUI address and that ComfyUI is working.", url, status.Status, status.Path)
	case errors.Is(err, rawjson.ErrMalformed) || errors.As(err, &wrongType):
		return fmt.Sprintf("%s didn't return the data that ComfyUI sends. Check that this is ComfyUI's direct address, not a sign-in page or another program.", url)
	case errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Sprintf("%s didn't respond in time. It may still be loading.", url)
	}
	return fmt.Sprintf("%s: %v", url, err)
}
