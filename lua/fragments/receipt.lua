-- This fragment reads the receipt KEYS[3], an idempotency key with the value "<number> <result>".
-- It defines receipt (that value), receiptNumber (the stored sequence number) and number (this
-- request's sequence number, ARGV[1]). A request is blocked if receiptNumber >= number. A receipt
-- without a result means that its request took no effect, or was undone.
local receipt = redis.call('get', KEYS[3]) or ''
local receiptNumber, number = tonumber(receipt:match('^%d+') or 0), tonumber(ARGV[1])

-- writeReceipt stores this request's number and result, unless the receipt has a higher number. The
-- TTL of 300000 ms is lua.ReceiptLife.
--
-- A change and its receipt must be written together, but Redis does not roll back a script when the
-- ACL denies a command. So before the first of the two writes, a script tests the second command
-- with a harmless call, such as writeReceipt('') or INCRBY 0.
local function writeReceipt(result)
    if receiptNumber <= number then
        -- A server that is out of memory accepts SET only after another write, such as this
        -- PEXPIRE.
        redis.pcall('pexpire', KEYS[3], '300000')
        redis.call('set', KEYS[3], ARGV[1] .. ' ' .. result, 'px', '300000')
    end
end
