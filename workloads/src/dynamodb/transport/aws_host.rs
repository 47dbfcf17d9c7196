//! What the host name of an AWS endpoint says: its region, and the host that serves its streams.

use reqwest::Url;

/// The domains of AWS's public partitions, and how their streams hosts begin.
const DOMAINS: [(&str, &str); 6] = [
    ("amazonaws.com", "streams."),
    ("amazonaws.com.cn", "streams."),
    ("amazonaws.eu", "streams."),
    ("api.aws", "streams-"),
    ("api.amazonwebservices.com.cn", "streams-"),
    ("api.amazonwebservices.eu", "streams."),
];

/// A DynamoDB endpoint of AWS.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct AwsHost {
    pub(crate) region: String,
    pub(crate) streams_url: String,
}

/// Whether a URL is one of Amazon DynamoDB's endpoints.
#[must_use]
pub fn is_aws_host(url: &str) -> bool {
    AwsHost::of(url).is_some()
}

impl AwsHost {
    /// Recognizes regional, FIPS, dual-stack, account-based and VPC endpoints.
    pub(crate) fn of(url: &str) -> Option<Self> {
        let url = Url::parse(url).ok()?;
        let host = url.host_str()?.trim_end_matches('.');
        let (labels, domain, streams) = DOMAINS.iter().find_map(|(domain, streams)| {
            Some((host.strip_suffix(domain)?.strip_suffix('.')?, *domain, *streams))
        })?;
        let (is_fips, region) = match labels.split('.').collect::<Vec<_>>()[..] {
            [_, "ddb", region] => (false, region),
            [service, region] | ["streams", service, region] | [_, service, region, "vpce"] => {
                match service.trim_start_matches("streams-") {
                    "dynamodb" => (false, region),
                    "dynamodb-fips" => (true, region),
                    _ => return None,
                }
            }
            _ => return None,
        };
        // GovCloud's ordinary streams hosts are its FIPS hosts too.
        let is_implied = region.starts_with("us-gov-") && domain == "amazonaws.com";
        let fips = if is_fips && !is_implied { "-fips" } else { "" };
        let streams_url = format!("https://{streams}dynamodb{fips}.{region}.{domain}");
        Some(Self { region: region.to_owned(), streams_url })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aws_host_names_give_a_region_and_a_streams_host() {
        for (host, region, streams) in [
            ("dynamodb.eu-west-1.amazonaws.com", "eu-west-1", "streams.dynamodb.eu-west-1.amazonaws.com"),
            (
                "DynamoDB.eu-west-1.amazonaws.com.:443/",
                "eu-west-1",
                "streams.dynamodb.eu-west-1.amazonaws.com",
            ),
            (
                "123456789012.ddb.us-east-2.amazonaws.com",
                "us-east-2",
                "streams.dynamodb.us-east-2.amazonaws.com",
            ),
            (
                "vpce-1a.dynamodb.us-east-1.vpce.amazonaws.com",
                "us-east-1",
                "streams.dynamodb.us-east-1.amazonaws.com",
            ),
            (
                "dynamodb-fips.us-east-1.amazonaws.com",
                "us-east-1",
                "streams.dynamodb-fips.us-east-1.amazonaws.com",
            ),
            (
                "dynamodb-fips.us-gov-west-1.amazonaws.com",
                "us-gov-west-1",
                "streams.dynamodb.us-gov-west-1.amazonaws.com",
            ),
            ("dynamodb.ap-south-1.api.aws", "ap-south-1", "streams-dynamodb.ap-south-1.api.aws"),
            (
                "dynamodb.cn-north-1.amazonaws.com.cn",
                "cn-north-1",
                "streams.dynamodb.cn-north-1.amazonaws.com.cn",
            ),
            (
                "streams.dynamodb.eu-west-2.amazonaws.com",
                "eu-west-2",
                "streams.dynamodb.eu-west-2.amazonaws.com",
            ),
        ] {
            let expected = AwsHost { region: region.to_owned(), streams_url: format!("https://{streams}") };
            assert_eq!(AwsHost::of(&format!("https://{host}")), Some(expected), "{host}");
        }
    }

    #[test]
    fn other_host_names_give_nothing() {
        for host in [
            "127.0.0.1:8000",
            "dynamodb.eu-west-1.amazonaws.com.example",
            "dynamodb.eu-west-1.notamazonaws.com",
            "scylla-1.eu-west-1.elb.amazonaws.com",
            "ec2-1-2-3-4.compute-1.amazonaws.com",
        ] {
            assert_eq!(AwsHost::of(&format!("https://{host}")), None, "{host}");
        }
    }
}
