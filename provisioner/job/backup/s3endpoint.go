package backup

import (
	"cmp"
	"net/url"
	"os"
	"regexp"
	"strings"

	minio "github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

var b2Endpoint = regexp.MustCompile(`^s3\.([a-z0-9-]+)\.backblazeb2\.com$`)

// impliedRegion returns the region of a provider to which AWS_REGION means nothing, or "".
func impliedRegion(host string) string {
	if strings.HasSuffix(host, ".r2.cloudflarestorage.com") {
		return "auto"
	}
	if parts := b2Endpoint.FindStringSubmatch(host); parts != nil {
		return parts[1]
	}
	return ""
}

// clientFor keeps the requests at the configured host, which a proxy's allowlist may name. minio-go would replace one of
// AWS by the dualstack host of the region, or by that of us-east-1 for a region that it does not know. Only a bucket in
// another region than the host's is still asked there.
func (c S3) clientFor(endpoint url.URL, options *minio.Options) (*minio.Client, error) {
	hostRegion, dualstack := s3utils.GetRegionFromURL(endpoint), strings.Contains(endpoint.Host, "dualstack.")
	options.Region = cmp.Or(c.Region, impliedRegion(endpoint.Hostname()), os.Getenv("AWS_REGION"), hostRegion)
	if s3utils.IsAmazonExpressZonalEndpoint(endpoint) { // only then does it sign for a directory bucket, whose name gives the zone again
		endpoint.Host = "s3express-control." + hostRegion + ".amazonaws.com"
	}
	client, err := minio.New(endpoint.Host, options)
	if err != nil {
		return nil, err
	}
	client.SetS3EnableDualstack(dualstack)
	if hostRegion != "" && hostRegion == options.Region && !strings.Contains(c.Bucket, ".") && !s3utils.IsS3ExpressBucket(c.Bucket) {
		client.SetS3TransferAccelerate(endpoint.Host) // it only fixes the host, but refuses a bucket with a dot
	}
	return client, nil
}
