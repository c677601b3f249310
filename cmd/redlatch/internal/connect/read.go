package connect

import (
	"fmt"
	"io"
	"os"
)

// maxFlagFile is the longest file that a flag may name, in bytes. A system's whole list of
// certificate authorities has less than a quarter of that.
const maxFlagFile = 4 << 20

// readFile returns the content of a flag's file, which may also be a pipe.
func readFile(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxFlagFile+1))
	if len(content) > maxFlagFile {
		return nil, fmt.Errorf("%s exceeds the limit of %d bytes; check the path", path, maxFlagFile)
	}
	return content, err
}
