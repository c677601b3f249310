package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// printedWith builds the program in a folder of the module with one more file, runs it, and returns
// the lines that it prints. The folder need not exist, and the repository stays as it is.
func printedWith(ctx context.Context, m *module, target string, file []byte) ([]string, error) {
	folder, err := os.MkdirTemp("", "redlatch-api")
	if err != nil {
		return nil, fmt.Errorf("make a folder: %w", err)
	}
	defer os.RemoveAll(folder)
	source, overlay, program := filepath.Join(folder, "api.go"), filepath.Join(folder, "overlay.json"), filepath.Join(folder, "program")
	text, err := json.Marshal(map[string]map[string]string{"Replace": {filepath.Join(m.dir, target, "zz_api.go"): source}})
	if err != nil {
		return nil, fmt.Errorf("write an overlay: %w", err)
	}
	for path, content := range map[string][]byte{source: file, overlay: text} {
		if err := os.WriteFile(path, content, 0o600); err != nil {
			return nil, fmt.Errorf("write an overlay: %w", err)
		}
	}
	if _, err := output(goCommand(ctx, m.dir, "build", "-ldflags=-s", "-overlay", overlay, "-o", program, "./"+target)); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program) //nolint:gosec // built above
	cmd.Env = []string{}                     // a default can come from the environment
	out, err := output(cmd)
	return strings.Split(strings.TrimSpace(string(out)), "\n"), err
}
