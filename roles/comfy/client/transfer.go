package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"time"

	"github.com/ahelme/comfyume/roles/comfy"
)

// View opens a file of the server. The caller closes it. size is -1 when the
// server does not say. Reading may take as long as something comes; see steady.
func (c *Client) View(ctx context.Context, item comfy.FileItem) (body io.ReadCloser, size int64, err error) {
	req, err := c.request(ctx, http.MethodGet, apiPath(item.Address()), nil)
	if err != nil {
		return nil, 0, err
	}
	// Sizes are compared later, so the bytes must come as they are on disk.
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, 0, fmt.Errorf("download of %s failed: %w", item.Filename, err)
	}
	if resp.StatusCode != http.StatusOK {
		defer resp.Body.Close()
		start, _ := io.ReadAll(io.LimitReader(resp.Body, 200)) // only to say more in the error
		return nil, 0, &StatusError{Method: http.MethodGet, Path: "/view", Status: resp.StatusCode, Body: string(start)}
	}
	return &steady{ReadCloser: resp.Body, now: time.Now}, resp.ContentLength, nil
}

// Upload streams a file to the server. The answer is where it went, which can be
// another name than the one asked for: always use the answer.
func (c *Client) Upload(ctx context.Context, to comfy.Upload, from io.Reader) (comfy.FileItem, error) {
	if to.Subfolder == comfy.Held {
		return comfy.FileItem{Filename: to.Name}, c.hold(ctx, to.Name, from)
	}
	pr, pw := io.Pipe()
	form := multipart.NewWriter(pw)
	written := make(chan struct{})
	go func() { // ends when the request has read all, or has closed its side
		defer close(written)
		pw.CloseWithError(writeUpload(form, to, from))
	}()
	defer func() {
		pr.CloseWithError(errors.New("the upload has ended"))
		<-written
	}()
	req, err := c.request(ctx, http.MethodPost, "/api/upload/image", pr)
	if err != nil {
		return comfy.FileItem{}, err
	}
	req.Header.Set("Content-Type", form.FormDataContentType())
	resp, err := c.uploads.Do(req)
	if err != nil {
		return comfy.FileItem{}, fmt.Errorf("upload of %s failed: %w", to.Name, err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return comfy.FileItem{}, fmt.Errorf("could not read ComfyUI's response to the upload of %s: %w", to.Name, err)
	}
	if resp.StatusCode != http.StatusOK {
		return comfy.FileItem{}, &StatusError{Method: http.MethodPost, Path: "/upload/image", Status: resp.StatusCode, Body: string(raw[:min(len(raw), 200)])}
	}
	var answer comfy.UploadResponse
	if err := json.Unmarshal(bytes.TrimSpace(raw), &answer); err != nil {
		return comfy.FileItem{}, fmt.Errorf("could not read ComfyUI's response to the upload of %s: %w", to.Name, err)
	}
	return comfy.FileItem{Filename: answer.Name, Subfolder: answer.Subfolder, Type: answer.Type}, nil
}

// hold gives the server a picture that it holds in memory under an id.
func (c *Client) hold(ctx context.Context, id string, from io.Reader) error {
	req, err := c.request(ctx, http.MethodPut, comfy.HeldPath(id), from)
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return fmt.Errorf("upload of %s failed: %w", id, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusCreated {
		return &StatusError{Method: http.MethodPut, Path: "/api/etn/image", Status: resp.StatusCode}
	}
	return nil
}

func writeUpload(form *multipart.Writer, to comfy.Upload, from io.Reader) error {
	if to.Type == "" {
		to.Type = "input"
	}
	fields := [][2]string{{"type", to.Type}, {"subfolder", to.Subfolder}}
	if to.Overwrite {
		fields = append(fields, [2]string{"overwrite", "true"})
	}
	for _, f := range fields {
		if err := form.WriteField(f[0], f[1]); err != nil {
			return err
		}
	}
	part, err := form.CreateFormFile("image", to.Name)
	if err != nil {
		return err
	}
	if _, err := io.Copy(part, from); err != nil {
		return err
	}
	return form.Close()
}
