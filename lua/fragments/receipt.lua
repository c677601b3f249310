-- The receipt KEYS[3] has the number of the last request that took effect, and its result. A number
-- alone is a request that must not take effect any more. ARGV[1] is the number of this request.
local receipt = redis.call('get', KEYS[3]) or ''
local receiptNumber, number = tonumber(receipt:match('^%d+') or 0), tonumber(ARGV[1])

-- Redis takes nothing back when the ACL refuses a command. So a script runs either this or the
-- command of its change once without an effect, before it does the other in earnest.
--
-- PEXPIRE lets the script go on without free memory: the server refuses SET only as the first
-- write. The time is lua.ReceiptLife.
local function writeReceipt(result)
    if receiptNumber <= number then
        redis.pcall('pexpire', KEYS[3], '300000')
        redis.call('set', KEYS[3], ARGV[1] .. ' ' .. result, 'px', '300000')
    end
end
